name: automatic-counts
claim: An automatic partition count rises with the nodes, and returns to 1 only after a removal or a higher replication factor.
duration: 15s
cluster: {nodes: 3..4, partitions: 1..2, replication: 3, auto: true, leases: 0.25}
init: true
elastic: {start: members, grace: 4s, spare: 2}
workload: {clients: 2, keys: 4..8, pause: 200ms, reads: 0.4, types: 0.2, spanning: 0.1, publishing: 0.1}
network: {latency: 1ms, loss: 0.005, duplicate: 0.01, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 5000..50000, scale: 30..75}
faults:
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: remove, target: any, every: 6s, for: 1s}
  - {kind: change-factor, target: any, every: 12s, for: 1s}
  - {kind: change-partitions, target: any, every: 30s, for: 2s}
  - {kind: crash, target: any, every: 10s, for: 5s}
  - {kind: lose-node, target: any, every: 30s, for: 2s}
