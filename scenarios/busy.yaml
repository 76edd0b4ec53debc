name: busy
claim: Under heavy load without faults, every operation is answered and all replicas agree.
duration: 20s
cluster: {nodes: 3, partitions: 2, replication: 3, leases: 0.25}
workload: {clients: 4, keys: 8, pause: 20ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
