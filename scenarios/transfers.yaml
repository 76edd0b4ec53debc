name: transfers
claim: Transactions and scripts across partitions are atomic and run exactly once, and no read sees half of one, even at a replica.
duration: 10s
cluster: {nodes: 3..5, partitions: 2..6, replication: 3, leases: 0.25}
workload: {clients: 3..4, keys: 3, pause: 40ms, reads: 0.45, ahead: 2, cancel: 0.02, transfers: 0.7, spanning: 0.3, ordered: 0.3, sessions: 0.5}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1, tail: 0.003}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, effort: 10..100000, message: 64..1000000}
faults:
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: isolate, target: any, every: 6s, for: 2s}
  - {kind: slow-disk, target: any, every: 5s, for: 2s}
  - {kind: crash-client, target: any, every: 6s, for: 500ms}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: change-members, target: any, every: 6s, for: 1s}
