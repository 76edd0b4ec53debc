name: leaving-nodes
claim: Drained, removed and replaced nodes hand off all their replicas, and the operator can safely cancel halfway.
duration: 25s
cluster: {nodes: 4..6, partitions: 2..4, replication: 1..3, leases: 0.25}
elastic: {start: members, grace: 8s, spare: 4}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: drain, target: any, every: 4s, for: 1s}
  - {kind: remove, target: any, every: 6s, for: 1s}
  - {kind: keep, target: any, every: 2s, for: 1s}
  - {kind: replace, target: any, every: 12s, for: 1s}
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: crash, target: any, every: 5s, for: 2s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
