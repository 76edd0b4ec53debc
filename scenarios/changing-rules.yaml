name: changing-rules
claim: Keys follow prefix rules that an operator and the cluster change, under scripts, scans, waiters, subscribers and backups.
duration: 16s
swarm: true
cluster: {nodes: 3, partitions: 2..5, replication: 3, auto: true, leases: 0.25}
elastic: {start: members, grace: 5s}
workload: {clients: 3..4, keys: 4..12, pause: 50ms, reads: 0.35, together: 0.2, ahead: 3, cancel: 0.02, types: 0.2, expiring: 0.15, blocking: 0.15, scripts: 0.1, streams: 0.1, sessions: 0.3, databases: 0.1, publishing: 0.1, tracking: 0.1, notifications: 0.1, spanning: 0.15, transfers: 0.1, queues: 0.1, ordered: 0.3, backups: 0.2, restores: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, effort: 10..100000, message: 200..1000000, scale: 30..75}
faults:
  - {kind: change-rules, target: any, every: 500ms, for: 1s}
  - {kind: change-partitions, target: any, every: 6s, for: 1s}
  - {kind: crash, target: coordinator, every: 6s, for: 500ms}
  - {kind: crash, target: controller, every: 8s, for: 1s}
  - {kind: crash, target: all, every: 20s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: crash-client, target: any, every: 8s, for: 500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
