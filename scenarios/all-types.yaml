name: all-types
claim: Commands and transactions on hashes, sets, lists and sorted sets run exactly once, and snapshots preserve their effects.
duration: 15s
cluster: {nodes: 3..4, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..5, keys: 4, pause: 30ms, reads: 0.35, ahead: 2, cancel: 0.02, types: 0.9}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..10000, effort: 10..100000}
faults:
  - {kind: crash, target: any, every: 4s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: crash-client, target: any, every: 6s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
