name: moving-keys
claim: Keys of all types move with their deadlines, versions and blocked clients, between transactions and scripts that use them.
duration: 12s
cluster: {nodes: 3..4, partitions: 1..5, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 3..4, keys: 4..8, pause: 50ms, reads: 0.35, together: 0.2, ahead: 3, cancel: 0.02, types: 0.25, expiring: 0.2, extended: 0.07, blocking: 0.2, dumps: 0.05, scripts: 0.1, streams: 0.1, sessions: 0.3, databases: 0.1, spanning: 0.15, transfers: 0.1, queues: 0.05, ordered: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, effort: 10..100000, message: 200..1000000, scale: 30..75}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: crash, target: coordinator, every: 8s, for: 500ms}
  - {kind: crash, target: leader, every: 8s, for: 1s}
  - {kind: slow-disk, target: any, every: 8s, for: 1s}
  - {kind: crash-client, target: any, every: 8s, for: 500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
