name: tight-memory
claim: Replicas move only to nodes with enough memory, and waiting moves continue when memory is freed.
duration: 8s
cluster: {nodes: 3..4, partitions: 4, replication: 2..3, leases: 0.25}
elastic: {start: any, grace: 3s, spare: 2}
workload: {clients: 2, keys: 8, pause: 80ms, reads: 0.2, types: 0.3, long: 0.05}
network: {latency: 1ms, loss: 0.01, duplicate: 0.02}
disk: {sync: 1ms}
sizes: {snapshot: 5000..50000, trailing: 0..5000, memory: 8000..100000}
faults:
  - {kind: join, target: any, every: 6s, for: 1s}
  - {kind: remove, target: any, every: 8s, for: 1s}
  - {kind: change-factor, target: any, every: 8s, for: 1s}
  - {kind: crash, target: any, every: 6s, for: 1s}
