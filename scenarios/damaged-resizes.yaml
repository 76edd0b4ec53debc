name: damaged-resizes
claim: New groups start and keys move on nodes whose disks are corrupt, outdated or lost.
duration: 20s
swarm: true
cluster: {nodes: 3..5, partitions: 1..5, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 4s, spare: 2}
workload: {clients: 2..3, keys: 6..15, pause: 100ms, reads: 0.4, types: 0.2, sessions: 0.4}
network: {latency: 3ms, loss: 0.01, duplicate: 0.01}
disk: {sync: 2ms, torn: 0.5, real: 0.1}
sizes: {snapshot: 300..10000, trailing: 0..2000, generation: 10000..200000, piece: 50..1000, scale: 55..75}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: corrupt, target: any, every: 3s, for: 500ms}
  - {kind: lose-log, target: any, every: 8s, for: 500ms}
  - {kind: corrupt-snapshot, target: any, every: 6s, for: 500ms}
  - {kind: rot-snapshot, target: leader, every: 6s, for: 1s}
  - {kind: stale-disk, target: any, every: 8s, for: 2s}
  - {kind: wipe, target: any, every: 20s, for: 1s}
  - {kind: lose-node, target: any, every: 12s, for: 3s}
  - {kind: replace, target: any, every: 10s, for: 1s}
  - {kind: crash, target: all, every: 15s, for: 500ms}
  - {kind: change-rules, target: any, every: 3s, for: 1s}
