name: leader-drills
claim: Leadership reaches the Sentinel master in time, both roles leave a slow or stalling disk, and nothing moves without a reason.
duration: 3s
cluster: {nodes: 3..5, partitions: 1, replication: 3, leases: 0.25}
elastic: {start: members, grace: 1m}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
faults:
  - {kind: transfer, target: any, every: 2s, for: 1s}
drills: [follow-master, slow-master, stalling-master]
