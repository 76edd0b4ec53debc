name: rotten-snapshots
claim: A leader notices that the snapshot which a follower needs is damaged or unreadable, and replaces it.
duration: 20s
cluster: {nodes: 3, partitions: 3..6, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 12..30, pause: 80ms, reads: 0.1}
network: {latency: 2ms, loss: 0.02}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 1500..4000, trailing: 0..100, generation: 20000..200000, piece: 50..300, patience: 500..2000, scale: 45..75}
faults:
  - {kind: rot-snapshot, target: leader, every: 300ms, for: 1s}
  - {kind: isolate, target: any, every: 3s, for: 3s}
  - {kind: fail-file, target: any, every: 1s, for: 1s}
  - {kind: clog, target: any, every: 4s, for: 2s}
  - {kind: corrupt-snapshot, target: any, every: 6s, for: 500ms}
  - {kind: fail-read, target: any, every: 10s, for: 1s}
