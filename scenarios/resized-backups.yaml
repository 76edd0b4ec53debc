name: resized-backups
claim: A backup holds each key once while the partition count leaves one and returns to it.
duration: 12s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2..3, keys: 6..12, pause: 50ms, reads: 0.2, together: 0.1, ahead: 2, backups: 1}
network: {latency: 1ms, loss: 0.02, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 64..1000}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: crash, target: coordinator, every: 8s, for: 500ms}
  - {kind: cut-client, target: any, every: 4s, for: 1s}
  - {kind: change-rules, target: any, every: 3s, for: 1s}
