name: short-absences
claim: A node restart, a single failed link or a clock jump does not cause replicas to move.
duration: 25s
cluster: {nodes: 4..6, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 10s, spare: 0}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
clock: {drift: 0.02, offset: 2s}
faults:
  - {kind: crash, target: any, every: 10s, for: 3s}
  - {kind: stop, target: next, every: 12s, for: 2s}
  - {kind: cut-pair, target: controller, every: 8s, for: 8s}
  - {kind: cut-link, target: controller, every: 12s, for: 6s}
  - {kind: jump-clock, target: controller, every: 4s, for: 2s}
