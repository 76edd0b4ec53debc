name: expiring-keys
claim: With accurate clocks, a key expires within milliseconds of its deadline, even when its leader fails.
duration: 20s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 2..4, keys: 4, pause: 25ms, reads: 0.6, expiring: 0.9}
network: {latency: 1ms, loss: 0.01, duplicate: 0.02, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..10000, effort: 10..100000}
faults:
  - {kind: crash, target: any, every: 5s, for: 1s}
  - {kind: crash, target: all, every: 30s, for: 500ms}
  - {kind: pause, target: leader, every: 6s, for: 700ms}
  - {kind: clog, target: leader, every: 8s, for: 700ms}
  - {kind: isolate, target: leader, every: 10s, for: 2s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
