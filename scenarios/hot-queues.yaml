name: hot-queues
claim: Moves and blocking pops across partitions never lose or duplicate an element, and no waiter is left behind.
duration: 10s
cluster: {nodes: 3..4, partitions: 2..5, replication: 3, leases: 0.25}
workload: {clients: 3..6, keys: 2, pause: 30ms, reads: 0.15, cancel: 0.05, long: 0.03, expiring: 0.05, queues: 0.95}
network: {latency: 1ms, loss: 0.02, duplicate: 0.02, reorder: 0.05, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 20000..500000, trailing: 0..5000, effort: 10..100000}
faults:
  - {kind: crash, target: leader, every: 6s, for: 1s}
  - {kind: isolate, target: leader, every: 10s, for: 2s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: crash-client, target: any, every: 5s, for: 1s}
  - {kind: cut-client, target: any, every: 5s, for: 2s}
