name: damaged-disks
claim: A replica with corrupt data does not vote and is repaired from the other replicas.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..6, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 2..5, keys: 3..9, pause: 20ms, reads: 0.4, sessions: 0.4}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 5000..200000}
faults:
  - {kind: corrupt, target: any, every: 3s, for: 1s}
  - {kind: corrupt, target: leader, every: 5s, for: 500ms}
  - {kind: corrupt-snapshot, target: any, every: 4s, for: 1s}
  - {kind: crash, target: any, every: 5s, for: 2s}
  - {kind: isolate, target: leader, every: 6s, for: 2s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: rot-snapshot, target: any, every: 4s, for: 1s}
  - {kind: rot-snapshot, target: leader, every: 4s, for: 1s}
