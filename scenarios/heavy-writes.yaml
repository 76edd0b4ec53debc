name: heavy-writes
claim: Heavy writes of several partitions take turns on a node, and snapshots keep their long replies.
duration: 8s
cluster: {nodes: 3, partitions: 3..5, replication: 3, leases: 0.25}
workload: {clients: 3, keys: 4..8, pause: 60ms, reads: 0.2, together: 0.2, ahead: 3, types: 0.2, blocking: 0.2, scripts: 0.1, jobs: 1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.1}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..3000, trailing: 0..500, piece: 500..4000, effort: 500..2000, slice: 300..1000, scale: 75}
faults:
  - {kind: crash, target: any, every: 2s, for: 500ms}
  - {kind: pause, target: any, every: 3s, for: 500ms}
  - {kind: slow-disk, target: any, every: 3s, for: 1s}
