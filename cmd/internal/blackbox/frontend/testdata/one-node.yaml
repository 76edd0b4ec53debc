name: one-node
claim: The clients send every command of the table.
duration: 8s
cluster: {nodes: 1, partitions: 1, replication: 1}
elastic: {start: members, grace: 6s}
workload: {clients: 1, keys: 4, pause: 200ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
