name: leases
claim: Without faults, leaders answer reads by lease.
duration: 5m
cluster: {nodes: 3, partitions: 2, replication: 3, leases: 1}
workload: {clients: 4, keys: 8, pause: 2s, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
