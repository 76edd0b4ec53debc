name: moving-jobs
claim: Unconfirmed jobs move with their queues to other partitions and nodes, also while the memory is full.
duration: 14s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s, spare: 1}
workload: {clients: 2, keys: 4, pause: 150ms, reads: 0.4, ahead: 2, types: 0.2, expiring: 0.1, spanning: 0.1, tracking: 0.2, jobs: 1}
network: {latency: 2ms, loss: 0.01, duplicate: 0.02, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 5000..50000, trailing: 0..5000, memory: 30000..90000, scale: 30..75}
faults:
  - {kind: change-partitions, target: any, every: 3s, for: 1s}
  - {kind: change-rules, target: any, every: 4s, for: 1s}
  - {kind: join, target: any, every: 12s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
