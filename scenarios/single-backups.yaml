name: single-backups
claim: A backup of a single partition holds every acknowledged write, whether or not a replica can take a new snapshot for it.
duration: 10s
cluster: {nodes: 1..3, partitions: 1, replication: 1..3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 8, pause: 40ms, reads: 0.2, ahead: 2, types: 0.2, expiring: 0.15, streams: 0.05, databases: 0.1, backups: 1}
network: {latency: 1ms, loss: 0.02, duplicate: 0.05, reorder: 0.1, tail: 0.003}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 500..20000, trailing: 0..1000, piece: 64..4000}
faults:
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: isolate, target: leader, every: 5s, for: 2s}
  - {kind: slow-disk, target: any, every: 4s, for: 2s}
  - {kind: fail-file, target: any, every: 3s, for: 1s}
  - {kind: cut-client, target: any, every: 6s, for: 1s}
  - {kind: crash-client, target: any, every: 10s, for: 500ms}
