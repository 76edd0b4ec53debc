name: restricted-resizes
claim: The permissions of Go clients hold through upgrades, and while the members and the partition count change.
duration: 15s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: any, grace: 5s, spare: 2}
workload: {clients: 3, keys: 4..8, pause: 150ms, reads: 0.4, together: 0.2, ahead: 4, cancel: 0.05, types: 0.2, blocking: 0.05, sessions: 0.3, publishing: 0.1, scripts: 0.1, spanning: 0.1, transfers: 0.1, queues: 0.03, ordered: 0.3, users: 0.6}
network: {latency: 2ms, loss: 0.02, duplicate: 0.05, reorder: 0.05, late: 2s, lanes: 0.6}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, message: 64..4000}
faults:
  - {kind: change-partitions, target: any, every: 5s, for: 3s}
  - {kind: roll-back, target: any, every: 20s, for: 2s}
  - {kind: join, target: any, every: 12s, for: 1s}
  - {kind: drain, target: any, every: 20s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: isolate, target: controller, every: 15s, for: 2s}
  - {kind: cut-client, target: any, every: 2s, for: 3s}
  - {kind: jump-clock, target: any, every: 8s, for: 1s}
