name: dropped-states
claim: A follower that has dropped its state for a fetched snapshot serves nothing wrong, and recovers if that snapshot is damaged.
duration: 20s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 2..3, keys: 20..30, pause: 40ms, reads: 0.3, sessions: 0.5, types: 0.2}
network: {latency: 2ms, loss: 0.02}
disk: {sync: 10ms, torn: 0.5}
sizes: {snapshot: 1500..4000, trailing: 0..100, generation: 20000..200000, piece: 30..100, patience: 2000..6000}
faults:
  - {kind: isolate, target: any, every: 2s, for: 2s}
  - {kind: slow-disk, target: any, every: 2s, for: 2s}
  - {kind: rot-snapshot, target: any, every: 500ms, for: 1s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: crash, target: any, every: 10s, for: 500ms}
