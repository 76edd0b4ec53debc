name: evicting-caches
claim: A cache that overfills the memory loses only keys that the current policy covers, and the other keys keep every guarantee.
duration: 8s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.4, ahead: 2, types: 0.2, expiring: 0.1, scripts: 0.1, blocking: 0.1, sessions: 0.3, spanning: 0.1, publishing: 0.1, tracking: 0.6, notifications: 0.3, evicting: 1}
network: {latency: 8ms, loss: 0.01, duplicate: 0.02, reorder: 0.05}
disk: {sync: 8ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 5000..50000, trailing: 0..5000, memory: 20000..60000}
faults:
  - {kind: crash, target: any, every: 6s, for: 1s}
  - {kind: crash, target: leader, every: 8s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: pause, target: any, every: 8s, for: 1s}
