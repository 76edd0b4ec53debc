name: dead-successors
claim: A leader keeps leading when the target of its leadership transfer is down.
duration: 30s
cluster: {nodes: 3, partitions: 2..4, replication: 3, leases: 0.25}
workload: {clients: 3, keys: 12, pause: 60ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 500us}
faults:
  - {kind: crash, target: any, every: 8s, for: 8s}
  - {kind: transfer, target: any, every: 1s, for: 1s}
