name: six-nodes
claim: A cluster in which each node holds half of the partitions, for tests that inject their own faults.
duration: 5m
cluster: {nodes: 6, partitions: 8, replication: 3}
elastic: {start: members, grace: 15m}
workload: {clients: 1, keys: 8, pause: 2s, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
