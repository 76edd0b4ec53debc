name: rising-levels
claim: A command that arrives during the upgrade that enables it either runs once or fails, and all replicas agree on which.
duration: 15s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: any, grace: 5s, spare: 1}
workload: {clients: 3..4, keys: 3, pause: 50ms, reads: 0.3, ahead: 4, cancel: 0.2, types: 0.2, expiring: 0.1, blocking: 0.1, sessions: 0.4, databases: 0.15, publishing: 0.1, tracking: 0.1, scripts: 0.15, extended: 0.1, streams: 0.15, spanning: 0.1, transfers: 0.1, queues: 0.03, ordered: 0.3}
network: {latency: 2ms, loss: 0.02, duplicate: 0.2, reorder: 0.05, late: 1s}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..20000, trailing: 0..2000}
faults:
  - {kind: roll-back, target: any, every: 4s, for: 4s}
  - {kind: crash, target: any, every: 10s, for: 5s}
  - {kind: exhaust-files, target: any, every: 5s, for: 2s}
  - {kind: crash, target: any, every: 5s, for: 500ms}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: lose-node, target: any, every: 15s, for: 4s}
  - {kind: join, target: any, every: 12s, for: 1s}
