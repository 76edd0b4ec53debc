name: sessions
claim: Session reads at any replica are sequentially consistent across partitions, despite wrong clocks, lagging replicas and changing leaders.
duration: 12s
cluster: {nodes: 3..5, partitions: 2..4, replication: 3..5, leases: 0.25}
workload: {clients: 3..5, keys: 4..8, pause: 25ms, reads: 0.7, together: 0.15, ahead: 2, cancel: 0.02, types: 0.15, expiring: 0.15, blocking: 0.02, sessions: 0.9}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms, beyond: 0.3}
sizes: {snapshot: 2000..50000, trailing: 0..5000, batch: 1..100000, turn: 1..100000, effort: 10..100000}
faults:
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: isolate, target: any, every: 4s, for: 2s}
  - {kind: cut-link, target: leader, every: 3s, for: 2s}
  - {kind: slow-disk, target: any, every: 4s, for: 2s}
  - {kind: crash, target: any, every: 6s, for: 1s}
  - {kind: crash-client, target: any, every: 6s, for: 500ms}
  - {kind: jump-clock, target: any, every: 15s, for: 2s}
  - {kind: change-members, target: any, every: 8s, for: 1s}
