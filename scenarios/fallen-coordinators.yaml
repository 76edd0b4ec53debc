name: fallen-coordinators
claim: A round commits in all its partitions or in none, and its locks are released, in whichever phase its coordinator fails.
duration: 12s
cluster: {nodes: 4..5, partitions: 3..4, replication: 3, leases: 0.25}
elastic: {start: any, grace: 6s, spare: 1}
workload: {clients: 3, keys: 3, pause: 60ms, reads: 0.35, ahead: 2, cancel: 0.05, expiring: 0.3, sessions: 0.2, spanning: 0.5, transfers: 0.4, queues: 0.05, ordered: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.2, reorder: 0.05, late: 3s}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 1s}
sizes: {snapshot: 1000..30000, trailing: 0..2000, effort: 10..100000, message: 100..1000000}
faults:
  - {kind: crash, target: coordinator, every: 5s, for: 700ms}
  - {kind: pause, target: coordinator, every: 10s, for: 2s}
  - {kind: isolate, target: coordinator, every: 10s, for: 2s}
  - {kind: clog-link, target: coordinator, every: 6s, for: 2s}
  - {kind: transfer, target: coordinator, every: 1500ms, for: 1s}
  - {kind: crash, target: leader, every: 10s, for: 1s}
  - {kind: split, target: all, every: 12s, for: 2s}
  - {kind: drain, target: any, every: 10s, for: 1s}
  - {kind: keep, target: any, every: 8s, for: 1s}
  - {kind: roll-back, target: any, every: 60s, for: 1s}
