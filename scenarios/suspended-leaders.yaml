name: suspended-leaders
claim: A leader whose machine was suspended together with its clocks serves no stale read.
duration: 30s
cluster: {nodes: 3..5, partitions: 1..2, replication: 3..5}
init: true
workload: {clients: 4..6, keys: 1..2, pause: 5ms, reads: 0.7, ahead: 3}
network: {latency: 1ms}
disk: {sync: 500us}
faults:
  - {kind: suspend, target: leader, every: 7s, for: 6s}
