name: hand-overs
claim: Frequent leadership transfers cause no stale reads, even when the old leader cannot reach its successor.
duration: 30s
cluster: {nodes: 3..5, partitions: 1, replication: 3..5, leases: 0.75}
init: true
workload: {clients: 3..6, keys: 2..5, pause: 8ms, reads: 0.7, ahead: 3, cancel: 0.05}
network: {latency: 3ms, loss: 0.1, duplicate: 0.05, reorder: 0.1, tail: 0.05}
disk: {sync: 500us}
clock: {drift: 0.02}
absent: 0.3
faults:
  - {kind: transfer, target: any, every: 300ms, for: 1s}
  - {kind: cut-link, target: any, every: 500ms, for: 1s}
  - {kind: cut-link, target: leader, every: 500ms, for: 1s}
  - {kind: isolate, target: leader, every: 2s, for: 1500ms}
  - {kind: pause, target: leader, every: 3s, for: 700ms}
