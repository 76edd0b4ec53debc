name: uneven-memory
claim: A call across partitions has no effect at all if the memory limit rejects any part of it.
duration: 5s
cluster: {nodes: 4..6, partitions: 3..6, replication: 1..2, leases: 0.25}
workload: {clients: 3, keys: 6, pause: 20ms, reads: 0.25, ahead: 3, types: 0.5, spanning: 0.6, transfers: 0.2, ordered: 0.5}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05}
disk: {sync: 1ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, memory: 3000..10000, message: 64..100000}
faults:
  - {kind: crash, target: any, every: 4s, for: 500ms}
