name: long-keys
claim: Keys above 16 KiB work like any other key, and move in small rounds although they share a prefix that no bound can hold.
duration: 6s
cluster: {nodes: 3, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2..3, keys: 4..8, pause: 100ms, reads: 0.35, together: 0.2, ahead: 2, long: 0.1, longKeys: 0.5, types: 0.25, expiring: 0.2, blocking: 0.15, scripts: 0.1, streams: 0.05, sessions: 0.2, databases: 0.1, notifications: 0.1, tracking: 0.1, jobs: 0.1, backups: 0.3, restores: 0.3}
network: {latency: 1ms, duplicate: 0.03, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 200000..2000000, trailing: 0..500000, piece: 50000..200000, scale: 15..40}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: change-rules, target: any, every: 4s, for: 1s}
  - {kind: crash, target: any, every: 4s, for: 500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
