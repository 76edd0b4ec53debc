name: replaced-nodes
claim: Once all nodes are ready after a replacement, any one of them can stop. A member that returns with its volume is kept.
duration: 25s
cluster: {nodes: 3..4, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 3s, spare: 6}
workload: {clients: 2, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
faults:
  - {kind: lose-volume, target: any, every: 3s, for: 1s}
  - {kind: replace, target: any, every: 8s, for: 1s}
  - {kind: lose-node, target: any, every: 12s, for: 3s}
  - {kind: stop, target: any, every: 6s, for: 2s}
