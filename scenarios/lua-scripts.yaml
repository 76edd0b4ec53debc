name: lua-scripts
claim: Scripts are atomic and run exactly once, also when a store lacks their text, and restored replicas agree.
duration: 10s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 2, pause: 40ms, reads: 0.25, ahead: 3, cancel: 0.02, scripts: 0.9, sessions: 0.3}
network: {latency: 1ms, loss: 0.02, duplicate: 0.15, reorder: 0.1, late: 50ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 1000..10000, effort: 10..100000}
faults:
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 6s, for: 2s}
  - {kind: crash-client, target: any, every: 6s, for: 1s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
