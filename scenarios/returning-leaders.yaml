name: returning-leaders
claim: A former leader with a longer log discards its conflicting entries when it installs a snapshot that ends inside that log.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..2, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 10..20, keys: 40..60, pause: 100ms, reads: 0.1}
network: {latency: 3ms, loss: 0.01, duplicate: 0.03, reorder: 0.1, tail: 0.02}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 1..300, trailing: 0..50, generation: 2000..20000, batch: 100..2000, inflight: 1..8}
faults:
  - {kind: isolate, target: leader, every: 1500ms, for: 1500ms}
  - {kind: stall, target: leader, every: 2s, for: 1500ms}
  - {kind: split, target: all, every: 2s, for: 1500ms}
  - {kind: slow-disk, target: any, every: 2s, for: 1s}
  - {kind: crash, target: any, every: 3s, for: 300ms}
