name: quick-returns
claim: A member that is removed and added again while its old messages are still in flight receives all data.
duration: 20s
cluster: {nodes: 3..4, partitions: 1, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 9, pause: 60ms, reads: 0.2}
network: {latency: 2ms, duplicate: 0.4, late: 1500ms, reorder: 0.2}
disk: {sync: 1ms}
faults:
  - {kind: change-members, target: any, every: 700ms, for: 1s}
