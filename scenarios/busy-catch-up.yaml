name: busy-catch-up
claim: A follower catches up from one snapshot while writes continue, and its backlog stays within the bound.
duration: 1s
cluster: {nodes: 3, partitions: 1..12, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 4, pause: 20ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
drills: [busy-catch-up]
