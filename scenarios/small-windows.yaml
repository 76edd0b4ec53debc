name: small-windows
claim: Constant log compaction, journal compaction and snapshot transfers lose no data.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 3..6, keys: 3..12, pause: 10ms, reads: 0.2}
network: {latency: 2ms, loss: 0.03, duplicate: 0.03, reorder: 0.1, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 1..5000, trailing: 0..1000, generation: 1000..20000, batch: 1..5000, inflight: 1..8, uncommitted: 200..20000, piece: 50..5000, flight: 50..20000, patience: 2000..30000}
absent: 0.3
faults:
  - {kind: crash, target: any, every: 3s, for: 2s}
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: isolate, target: any, every: 4s, for: 4s}
  - {kind: clog, target: any, every: 6s, for: 3s}
  - {kind: slow-disk, target: any, every: 8s, for: 2s}
  - {kind: stick-disk, target: any, every: 8s, for: 2s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
