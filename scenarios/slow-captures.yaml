name: slow-captures
claim: Journals are compacted even when snapshots are written slowly, in small pieces.
duration: 30s
cluster: {nodes: 3..5, partitions: 1, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 4..6, keys: 3..9, pause: 5ms, reads: 0.1}
network: {latency: 3ms, reorder: 0.1, tail: 0.01}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 100000, generation: 1000..6000, piece: 50..300, batch: 1..1000}
faults:
  - {kind: isolate, target: leader, every: 2s, for: 1500ms}
  - {kind: crash, target: any, every: 2s, for: 500ms}
  - {kind: crash, target: all, every: 5s, for: 300ms}
