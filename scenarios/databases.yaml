name: databases
claim: Keys with one name in several databases stay apart, also when they move, expire or are swapped, and in snapshots.
duration: 12s
cluster: {nodes: 3..4, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 2, pause: 40ms, reads: 0.35, ahead: 2, cancel: 0.02, databases: 0.9, sessions: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..10000}
faults:
  - {kind: crash, target: any, every: 4s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: crash-client, target: any, every: 8s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
