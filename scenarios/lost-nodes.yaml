name: lost-nodes
claim: The replicas of a permanently lost node are rebuilt from the other copies, even if it was the target of a move.
duration: 25s
cluster: {nodes: 4..6, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 4s, spare: 4}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: lose-node, target: any, every: 5s, for: 4s}
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: drain, target: any, every: 12s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: corrupt, target: any, every: 12s, for: 500ms}
