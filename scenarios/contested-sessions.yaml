name: contested-sessions
claim: Closed timestamps stay closed when new leaders fall before their first commit.
duration: 20s
cluster: {nodes: 3, partitions: 2..3, replication: 3, leases: 0.25}
workload: {clients: 4..6, keys: 3..6, pause: 25ms, reads: 0.5, types: 0.5, sessions: 1}
network: {latency: 5ms, loss: 0.05, reorder: 0.1}
disk: {sync: 10ms, torn: 0.5}
sizes: {effort: 20000..100000, slice: 1000..5000}
faults:
  - {kind: isolate, target: leader, every: 700ms, for: 1s}
  - {kind: cut-link, target: any, every: 500ms, for: 1s}
  - {kind: transfer, target: any, every: 300ms, for: 1s}
  - {kind: crash, target: leader, every: 3s, for: 300ms}
