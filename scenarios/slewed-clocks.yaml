name: slewed-clocks
claim: Isolated leaders serve no stale reads while clocks are slewed, as chronyd does by default.
duration: 30s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 1}
init: true
workload: {clients: 3..6, keys: 1..2, pause: 4ms, reads: 0.6, ahead: 3, cancel: 0.05}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05, tail: 0.02}
disk: {sync: 500us}
clock: {drift: 0.0833}
faults:
  - {kind: isolate, target: leader, every: 2s, for: 1500ms}
  - {kind: cut-link, target: leader, every: 1s, for: 1s}
