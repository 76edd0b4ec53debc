name: deposed-leaders
claim: Leaders that are isolated, paused or crashed in quick succession and return with uncommitted entries give no wrong answers.
duration: 40s
swarm: true
cluster: {nodes: 3..5, partitions: 1, replication: 3..5, leases: 0.75}
init: true
workload: {clients: 2..6, keys: 3..9, pause: 10ms, reads: 0.4}
network: {latency: 3ms, loss: 0.02, duplicate: 0.05, reorder: 0.1, tail: 0.01}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 1000..100000, trailing: 0..20000, batch: 1..100000, inflight: 1..64}
absent: 0.3
faults:
  - {kind: isolate, target: leader, every: 2s, for: 2s}
  - {kind: pause, target: leader, every: 3s, for: 1500ms}
  - {kind: crash, target: leader, every: 2500ms, for: 1s}
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: crash, target: all, every: 8s, for: 300ms}
  - {kind: cut-link, target: leader, every: 1500ms, for: 3s}
  - {kind: clog, target: any, every: 3s, for: 2s}
  - {kind: split, target: all, every: 4s, for: 2s}
  - {kind: slow-disk, target: leader, every: 4s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
