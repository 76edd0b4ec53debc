name: subscribers
claim: Subscribers receive every later message once and in order, and caches are invalidated, or their connections are closed.
duration: 15s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 3, pause: 100ms, reads: 0.4, ahead: 2, blocking: 0.1, publishing: 0.8, tracking: 0.8}
network: {latency: 2ms, loss: 0.03, duplicate: 0.05, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 300..20000, trailing: 0..2000, message: 64..1000000, effort: 10..100000, feed: 1000..1000000, tracked: 2000..1000000}
faults:
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: crash, target: leader, every: 5s, for: 2s}
  - {kind: transfer, target: any, every: 1s, for: 1s}
  - {kind: change-members, target: any, every: 3s, for: 1s}
  - {kind: pause, target: any, every: 5s, for: 2s}
  - {kind: isolate, target: any, every: 6s, for: 4s}
  - {kind: cut-pair, target: leader, every: 3s, for: 4s}
  - {kind: slow-disk, target: any, every: 6s, for: 2s}
  - {kind: jump-clock, target: any, every: 10s, for: 1s}
  - {kind: crash-client, target: any, every: 8s, for: 500ms}
