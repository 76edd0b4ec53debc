name: backups
claim: A backup holds every acknowledged write and no half of a transaction, while leaders fail, clocks differ and logs are compacted.
duration: 10s
cluster: {nodes: 3..5, partitions: 2..6, replication: 3, leases: 0.25}
workload: {clients: 3..4, keys: 4, pause: 40ms, reads: 0.2, ahead: 2, types: 0.2, expiring: 0.15, streams: 0.05, databases: 0.1, transfers: 0.5, spanning: 0.3, ordered: 0.3, backups: 1}
network: {latency: 1ms, loss: 0.02, duplicate: 0.05, reorder: 0.1, tail: 0.003}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 500..20000, trailing: 0..1000, piece: 64..4000}
faults:
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: isolate, target: leader, every: 5s, for: 2s}
  - {kind: slow-disk, target: any, every: 4s, for: 2s}
  - {kind: cut-client, target: any, every: 6s, for: 1s}
  - {kind: crash-client, target: any, every: 10s, for: 500ms}
  - {kind: change-members, target: any, every: 6s, for: 1s}
