name: slow-snapshots
claim: Slow snapshot transfers between unreliable nodes either finish or are abandoned without data loss.
duration: 90s
swarm: true
cluster: {nodes: 3..5, partitions: 1..4, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 2..4, keys: 6..30, pause: 40ms, reads: 0.2, sessions: 0.4}
network: {latency: 10ms, loss: 0.05, duplicate: 0.05, reorder: 0.1, tail: 0.01}
disk: {sync: 5ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 300..5000, trailing: 0..500, generation: 3000..50000, inflight: 1..8, piece: 20..500, patience: 800..6000}
faults:
  - {kind: isolate, target: any, every: 10s, for: 5s}
  - {kind: isolate, target: any, every: 20s, for: 60s}
  - {kind: isolate, target: leader, every: 6s, for: 3s}
  - {kind: crash, target: any, every: 10s, for: 3s}
  - {kind: slow-disk, target: any, every: 6s, for: 4s}
  - {kind: stick-disk, target: any, every: 6s, for: 3s}
  - {kind: clog, target: any, every: 8s, for: 3s}
  - {kind: transfer, target: any, every: 1500ms, for: 1s}
