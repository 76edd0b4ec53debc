plan: 1
scenario: far-zone
seed: 1
duration: 5m
cluster: {nodes: 3, partitions: 1, replication: 3, leases: true}
elastic: {start: members, grace: 15m}
workload: {clients: 1, keys: 8, pause: 2s, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
pairs: [{a: 1, b: 2, wait: 30ms}, {a: 1, b: 3, wait: 30ms}]
