name: typed-pipelines
claim: Pipelined reads, writes and transactions that share a log entry run exactly once and in order.
duration: 10s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 2..3, keys: 4, pause: 40ms, reads: 0.35, ahead: 8, cancel: 0.02, types: 0.6, expiring: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000}
faults:
  - {kind: crash, target: any, every: 4s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: pause, target: all, every: 16s, for: 3s}
