name: healthy-cores
claim: After a time of mixed faults, a healthy majority serves every client while the faults of the other nodes last.
duration: 36s
swarm: true
cluster: {nodes: 3..5, partitions: 1..4, replication: 3..5, leases: 0.25}
init: true
elastic: {start: members, grace: 12s}
workload: {clients: 2..4, keys: 4..10, pause: 100ms, reads: 0.4, together: 0.1, ahead: 3, types: 0.15, expiring: 0.1, blocking: 0.05, sessions: 0.3, publishing: 0.1, tracking: 0.1, spanning: 0.1, transfers: 0.1}
network: {latency: 2ms, duplicate: 0.02, reorder: 0.1}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 1s}
sizes: {snapshot: 2000..200000, trailing: 0..20000}
absent: 1
lasting: {from: 8s, to: 33s}
faults:
  - {kind: crash, target: any, every: 5s, for: 3s}
  - {kind: isolate, target: leader, every: 5s, for: 3s}
  - {kind: cut-link, target: any, every: 5s, for: 3s}
  - {kind: pause, target: any, every: 8s, for: 2s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
