name: changing-users
claim: Nodes that restart or join serve only with current users, and every node gets every change.
duration: 20s
cluster: {nodes: 3..6, partitions: 1..2, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 6s, spare: 3}
workload: {clients: 1, keys: 4, pause: 300ms, reads: 0.4}
network: {latency: 2ms, loss: 0.03, duplicate: 0.1, reorder: 0.05, late: 4s}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 200..5000, trailing: 0..2000, generation: 10000..200000}
faults:
  - {kind: change-users, target: any, every: 500ms, for: 1s}
  - {kind: crash, target: any, every: 4s, for: 2s}
  - {kind: crash, target: controller, every: 10s, for: 1s}
  - {kind: crash, target: all, every: 20s, for: 1s}
  - {kind: isolate, target: any, every: 6s, for: 4s}
  - {kind: cut-pair, target: controller, every: 8s, for: 4s}
  - {kind: fail-file, target: any, every: 10s, for: 2s}
  - {kind: corrupt, target: any, every: 20s, for: 1s}
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: drain, target: any, every: 10s, for: 1s}
