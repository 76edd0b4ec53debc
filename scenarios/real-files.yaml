name: real-files
claim: Nodes that use real files keep all acknowledged data when crashes damage those files at the byte level.
duration: 15s
swarm: true
cluster: {nodes: 1..4, partitions: 1..2, replication: 1..4, leases: 0.25}
init: true
workload: {clients: 2..4, keys: 4..10, pause: 20ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 3ms, torn: 0.5, real: 1}
sizes:
  snapshot: 100..30000
  trailing: 0..5000
  generation: 1000..200000
  piece: 50..20000
  segment: 200..60000
faults:
  - {kind: crash, target: any, every: 1500ms, for: 300ms}
  - {kind: crash, target: leader, every: 3s, for: 500ms}
  - {kind: crash, target: all, every: 5s, for: 300ms}
  - {kind: stop, target: any, every: 6s, for: 1s}
  - {kind: stick-disk, target: any, every: 6s, for: 1s}
  - {kind: fail-sync, target: any, every: 5s, for: 500ms}
  - {kind: fail-append, target: any, every: 5s, for: 500ms}
  - {kind: fail-file, target: any, every: 4s, for: 2s}
  - {kind: fill-disk, target: any, every: 6s, for: 1s}
  - {kind: corrupt-snapshot, target: any, every: 4s, for: 500ms}
  - {kind: rot-snapshot, target: any, every: 4s, for: 500ms}
  - {kind: corrupt, target: any, every: 2500ms, for: 500ms}
