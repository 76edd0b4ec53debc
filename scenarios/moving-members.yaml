name: moving-members
claim: Groups can change between any two sets of members during leadership transfers, crashes and link failures.
duration: 30s
swarm: true
cluster: {nodes: 3..7, partitions: 1..2, replication: 1..4, leases: 0.25}
workload: {clients: 2..5, keys: 3..9, pause: 20ms, reads: 0.4, sessions: 0.4}
network: {latency: 2ms, loss: 0.03, duplicate: 0.03, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 5000..200000, batch: 1..100000, inflight: 1..64}
absent: 0.3
faults:
  - {kind: change-members, target: any, every: 2s, for: 1s}
  - {kind: change-members, target: any, every: 300ms, for: 1s}
  - {kind: transfer, target: any, every: 1500ms, for: 1s}
  - {kind: crash, target: any, every: 4s, for: 1500ms}
  - {kind: crash, target: leader, every: 6s, for: 2s}
  - {kind: crash, target: all, every: 15s, for: 1s}
  - {kind: pause, target: leader, every: 5s, for: 1s}
  - {kind: cut-link, target: any, every: 4s, for: 3s}
  - {kind: isolate, target: leader, every: 8s, for: 3s}
  - {kind: split, target: all, every: 8s, for: 3s}
