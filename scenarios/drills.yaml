name: drills
claim: Rare events, such as a diverged replica, a panicking command or too many blocked commands, have the documented outcome.
duration: 2s
cluster: {nodes: 3..5, partitions: 2, replication: 3..5, leases: 0.25}
workload: {clients: 2, keys: 4, pause: 50ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..20000, trailing: 0..2000, generation: 20000..40000}
faults:
  - {kind: crash, target: any, every: 1s, for: 300ms}
drills: [divergence, panic, early-commands, long-replies, many-waiters, split-pops, restarts]
