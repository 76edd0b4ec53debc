name: three-nodes
claim: The cluster that init creates, for tests that inject their own faults.
duration: 1m
cluster: {nodes: 3, partitions: 1, replication: 3}
elastic: {start: members, grace: 15m}
workload: {clients: 1, keys: 8, pause: 2s, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
