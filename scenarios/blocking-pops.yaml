name: blocking-pops
claim: Blocking pops never lose or duplicate an element of any size when leaders and clients fail.
duration: 20s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..7, keys: 4, pause: 50ms, reads: 0.5, cancel: 0.1, long: 0.05, blocking: 0.9}
network: {latency: 1ms, loss: 0.02, reorder: 0.05, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 20000..500000, trailing: 0..5000, effort: 10..100000}
faults:
  - {kind: crash, target: leader, every: 8s, for: 1s}
  - {kind: isolate, target: leader, every: 10s, for: 2s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
  - {kind: crash-client, target: any, every: 5s, for: 1s}
  - {kind: cut-client, target: any, every: 4s, for: 2s}
