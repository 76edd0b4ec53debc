name: fallen-controllers
claim: A new controller continues moves and grace periods, and late requests from the old controller have no effect.
duration: 30s
cluster: {nodes: 4..6, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 6s, spare: 3}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.2, reorder: 0.05, late: 4s}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: crash, target: controller, every: 8s, for: 1s}
  - {kind: pause, target: controller, every: 12s, for: 3s}
  - {kind: isolate, target: controller, every: 12s, for: 2s}
  - {kind: stall, target: controller, every: 15s, for: 3s}
  - {kind: clog-link, target: controller, every: 6s, for: 5s}
  - {kind: transfer, target: controller, every: 5s, for: 1s}
  - {kind: drain, target: any, every: 3s, for: 1s}
  - {kind: keep, target: any, every: 3s, for: 1s}
  - {kind: join, target: any, every: 12s, for: 1s}
  - {kind: lose-node, target: any, every: 20s, for: 10s}
