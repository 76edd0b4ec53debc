name: rising-keys
claim: A change of the partition count ends although clients keep writing new keys in front of it.
duration: 4s
cluster: {nodes: 3, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2, keys: 4..8, pause: 100ms, reads: 0.35, ahead: 2, types: 0.2, spanning: 0.1, transfers: 0.1, publishing: 0.1, rising: 1}
network: {latency: 2ms, loss: 0.005, duplicate: 0.02, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 50000..500000, scale: 60..75}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 2s}
  - {kind: crash, target: coordinator, every: 8s, for: 500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
