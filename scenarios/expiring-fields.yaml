name: expiring-fields
claim: An expired hash field never reappears, and HyperLogLogs and geospatial indexes agree on all replicas.
duration: 8s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 2..3, keys: 2, pause: 20ms, reads: 0.45, extended: 0.95, sessions: 0.2}
network: {latency: 1ms, loss: 0.01, duplicate: 0.02, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..20000, trailing: 0..5000, piece: 100..2000, effort: 10..100000}
faults:
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 1500ms}
  - {kind: transfer, target: any, every: 2s, for: 1s}
