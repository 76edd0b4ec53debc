name: large-cluster
claim: A cluster of 100 nodes keeps serving while several nodes are lost and replaced at the same time, and then restores every replica.
duration: 4s
cluster: {nodes: 100, partitions: 64, replication: 3, leases: 0.25}
elastic: {start: members, grace: 3s, spare: 12}
workload: {clients: 3, keys: 100, pause: 50ms, reads: 0.4}
network: {latency: 1ms, loss: 0.001, reorder: 0.01}
disk: {sync: 2ms, torn: 0.5}
faults:
  - {kind: lose-node, target: leader, every: 1s, for: 1s}
  - {kind: lose-volume, target: any, every: 1s, for: 500ms}
  - {kind: replace, target: any, every: 2s, for: 1s}
