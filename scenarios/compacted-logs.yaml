name: compacted-logs
claim: Replicas keep all acknowledged data when they crash during compaction or fetch a snapshot that is being replaced.
duration: 40s
swarm: true
cluster: {nodes: 3..5, partitions: 1..2, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 2..4, keys: 6..12, pause: 10ms, reads: 0.2, together: 0.1}
network: {latency: 3ms, loss: 0.03, duplicate: 0.03, reorder: 0.1, tail: 0.02}
disk: {sync: 5ms, torn: 0.5}
sizes: {snapshot: 100..1000, trailing: 0..300, generation: 2000..20000, batch: 100..2000, inflight: 1..8, patience: 800..6000}
absent: 0.3
faults:
  - {kind: crash, target: any, every: 700ms, for: 500ms}
  - {kind: crash, target: leader, every: 2s, for: 1500ms}
  - {kind: crash, target: all, every: 4s, for: 300ms}
  - {kind: isolate, target: any, every: 2s, for: 1500ms}
  - {kind: isolate, target: leader, every: 3s, for: 2s}
  - {kind: slow-disk, target: any, every: 2s, for: 1s}
  - {kind: pause, target: any, every: 2s, for: 1s}
  - {kind: clog, target: any, every: 2s, for: 1s}
