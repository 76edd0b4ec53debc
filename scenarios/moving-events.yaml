name: moving-events
claim: While the partition count changes, subscribers receive each key's events once and in order, or are disconnected.
duration: 12s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2, keys: 3, pause: 100ms, reads: 0.4, ahead: 2, publishing: 0.2, notifications: 1}
network: {latency: 2ms, loss: 0.02, duplicate: 0.05, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, feed: 10000..1000000, scale: 30..75}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: cut-pair, target: leader, every: 6s, for: 2s}
  - {kind: slow-disk, target: any, every: 6s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: change-rules, target: any, every: 2s, for: 1s}
