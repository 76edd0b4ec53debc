name: waking-groups
claim: An idle group still has the same leader when it wakes up.
duration: 2m
cluster: {nodes: 3..5, partitions: 2..6, replication: 3, leases: 0.25}
workload: {clients: 1..3, keys: 12, pause: 15s, reads: 0.5}
network: {latency: 1ms}
disk: {sync: 500us}
