name: placed-leaders
claim: Leadership follows the Sentinel master, and both leave avoided nodes and slow disks, while nodes fail and members change.
duration: 30s
swarm: true
init: true
cluster: {nodes: 3..5, partitions: 1..2, replication: 3, leases: 0.25}
elastic: {start: any, grace: 10s, spare: 1}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4, types: 0.15, expiring: 0.1, blocking: 0.05, sessions: 0.2, publishing: 0.1, spanning: 0.1}
network: {latency: 1ms, loss: 0.005, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 1s}
sizes: {snapshot: 2000..200000, trailing: 0..20000}
faults:
  - {kind: lead, target: any, every: 5s, for: 1s}
  - {kind: switch-master, target: any, every: 8s, for: 1s}
  - {kind: avoid, target: leader, every: 10s, for: 6s}
  - {kind: avoid, target: controller, every: 20s, for: 6s}
  - {kind: slow-disk, target: leader, every: 12s, for: 10s}
  - {kind: stick-disk, target: any, every: 10s, for: 1s}
  - {kind: cut-pair, target: any, every: 10s, for: 5s}
  - {kind: crash, target: leader, every: 12s, for: 2s}
  - {kind: stop, target: any, every: 15s, for: 2s}
  - {kind: transfer, target: any, every: 8s, for: 1s}
  - {kind: replace, target: leader, every: 30s, for: 1s}
  - {kind: change-partitions, target: any, every: 40s, for: 5s}
