name: elastic-drills
claim: A stopped replica is replaced, a failed transfer is not retried at once, and new nodes reject members with an empty or outdated disk.
duration: 3s
cluster: {nodes: 4, partitions: 1..2, replication: 3, leases: 0.25}
elastic: {start: members, grace: 8s}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..20000, trailing: 0..2000}
faults:
  - {kind: crash, target: any, every: 2s, for: 300ms}
drills: [divergence, failed-transfer, failed-moves, empty-member, join-beside-copy]
