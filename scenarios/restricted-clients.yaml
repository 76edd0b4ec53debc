name: restricted-clients
claim: A Go client that logs in as a user can do exactly what its rules allow, while the rules change and nodes fail.
duration: 12s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 2..3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 4..8, pause: 50ms, reads: 0.4, together: 0.2, ahead: 4, cancel: 0.05, types: 0.2, expiring: 0.1, blocking: 0.05, sessions: 0.3, databases: 0.05, publishing: 0.1, scripts: 0.1, streams: 0.05, spanning: 0.1, transfers: 0.1, queues: 0.03, ordered: 0.3, users: 0.6}
network: {latency: 2ms, loss: 0.03, duplicate: 0.05, reorder: 0.05, late: 2s, lanes: 0.3}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s, wrong: 0.2}
sizes: {snapshot: 2000..50000, trailing: 0..5000, memory: 5000..100000, message: 64..4000}
absent: 0.2
faults:
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: crash, target: all, every: 20s, for: 1s}
  - {kind: pause, target: leader, every: 8s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: cut-client, target: any, every: 500ms, for: 3s}
  - {kind: crash-client, target: any, every: 6s, for: 500ms}
  - {kind: jump-clock, target: any, every: 3s, for: 1s}
  - {kind: jump-clock, target: all, every: 10s, for: 1s}
