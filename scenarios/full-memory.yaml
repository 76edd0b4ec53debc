name: full-memory
claim: A write that is rejected at the memory limit has no effect, even when the client has sent it more than once.
duration: 10s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 3, keys: 4, pause: 30ms, reads: 0.3, together: 0.3, types: 0.4, expiring: 0.3, blocking: 0.05, scripts: 0.15, spanning: 0.15, transfers: 0.1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.1}
disk: {sync: 1ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, memory: 3000..10000, message: 32..2000}
faults:
  - {kind: crash, target: any, every: 4s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
