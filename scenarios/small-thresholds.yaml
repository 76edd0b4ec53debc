name: small-thresholds
claim: The guarantees hold on both sides of every batch size and threshold.
duration: 8s
cluster: {nodes: 3..4, partitions: 1..4, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..5, keys: 4..8, pause: 40ms, reads: 0.35, together: 0.3, ahead: 6, cancel: 0.03, long: 0.01, types: 0.2, expiring: 0.15, blocking: 0.1, scripts: 0.1, streams: 0.1, sessions: 0.2, databases: 0.05, publishing: 0.2, tracking: 0.1, spanning: 0.2, transfers: 0.1, queues: 0.15, ordered: 0.5, backups: 0.1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, generation: 20000..200000, effort: 10..100000, scale: 45..75}
faults:
  - {kind: crash, target: leader, every: 4s, for: 1s}
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: cut-client, target: any, every: 6s, for: 1s}
  - {kind: close-client, target: any, every: 2s, for: 300ms}
