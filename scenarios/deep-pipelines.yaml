name: deep-pipelines
claim: A client can pipeline more writes than its session allows in flight, and each runs once and in order.
duration: 3s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
workload: {clients: 1..2, keys: 1000, pause: 100ms, reads: 0.05, ahead: 1500}
network: {latency: 1ms}
disk: {sync: 500us}
faults:
  - {kind: crash, target: leader, every: 2s, for: 500ms}
