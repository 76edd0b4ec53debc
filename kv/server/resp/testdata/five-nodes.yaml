name: five-nodes
claim: A cluster in which some nodes hold no replica of partition 0, for tests that inject their own faults.
duration: 5m
cluster: {nodes: 5, partitions: 16, replication: 3}
elastic: {start: members, grace: 15m}
workload: {clients: 1, keys: 8, pause: 2s, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
