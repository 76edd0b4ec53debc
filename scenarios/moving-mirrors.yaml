name: moving-mirrors
claim: Mirrors keep their guarantees while the partition count, the prefix rules, the members and the feature level change.
duration: 15s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3, auto: true, leases: 0.25}
init: true
elastic: {start: any, grace: 5s, spare: 2}
workload: {clients: 3, keys: 4..12, pause: 50ms, reads: 0.2, together: 0.2, ahead: 2, types: 0.05, expiring: 0.15, sessions: 0.6, databases: 0.1, spanning: 0.3, mirrors: 1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, scale: 30..75}
faults:
  - {kind: change-partitions, target: any, every: 1500ms, for: 1s}
  - {kind: change-rules, target: any, every: 1s, for: 1s}
  - {kind: crash, target: coordinator, every: 10s, for: 500ms}
  - {kind: isolate, target: leader, every: 12s, for: 2s}
  - {kind: cut-client, target: any, every: 3s, for: 2s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
  - {kind: join, target: any, every: 12s, for: 1s}
  - {kind: drain, target: any, every: 20s, for: 1s}
  - {kind: roll-back, target: any, every: 20s, for: 2s}
