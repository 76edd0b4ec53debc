name: three-nodes
claim: A Sentinel client outlasts the faults that its test injects.
duration: 1m
cluster: {nodes: 3, partitions: 1, replication: 3}
elastic: {start: members, grace: 15m}
workload: {clients: 1, keys: 4, pause: 200ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
