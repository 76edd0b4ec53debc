name: short-sessions
claim: No command runs twice when the sessions of active clients expire and old duplicates arrive.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..6, keys: 4..10, pause: 30ms, reads: 0.2, together: 0.2}
network: {latency: 2ms, loss: 0.05, duplicate: 0.2, reorder: 0.1, tail: 0.01, late: 4s}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 1s}
sizes: {snapshot: 500..50000, trailing: 0..5000, session: 500..4000}
faults:
  - {kind: crash, target: any, every: 5s, for: 2s}
  - {kind: crash-client, target: any, every: 4s, for: 1s}
  - {kind: isolate, target: leader, every: 5s, for: 2s}
  - {kind: clog, target: any, every: 4s, for: 3s}
  - {kind: pause, target: leader, every: 5s, for: 2s}
  - {kind: jump-clock, target: any, every: 4s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
