name: damaged-moves
claim: Slow replica moves lose no data when source and target disks are corrupt, full or lost.
duration: 30s
swarm: true
cluster: {nodes: 4..5, partitions: 1..3, replication: 3, leases: 0.25}
elastic: {start: members, grace: 4s, spare: 3}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4, sessions: 0.4}
network: {latency: 15ms, loss: 0.01, duplicate: 0.01}
disk: {sync: 10ms, torn: 0.5, real: 0.1}
sizes: {snapshot: 300..10000, trailing: 0..2000, generation: 10000..200000, batch: 100..2000, inflight: 2..8, piece: 50..1000}
faults:
  - {kind: drain, target: any, every: 2s, for: 1s}
  - {kind: keep, target: any, every: 2s, for: 1s}
  - {kind: replace, target: any, every: 4s, for: 1s}
  - {kind: join, target: any, every: 4s, for: 1s}
  - {kind: corrupt, target: any, every: 2s, for: 500ms}
  - {kind: lose-log, target: any, every: 6s, for: 500ms}
  - {kind: corrupt-snapshot, target: any, every: 6s, for: 500ms}
  - {kind: rot-snapshot, target: leader, every: 6s, for: 1s}
  - {kind: stale-disk, target: any, every: 8s, for: 2s}
  - {kind: fill-disk, target: any, every: 8s, for: 3s}
  - {kind: lose-node, target: any, every: 8s, for: 3s}
  - {kind: crash, target: leader, every: 4s, for: 1s}
