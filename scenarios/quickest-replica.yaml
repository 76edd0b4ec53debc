name: quickest-replica
claim: Session reads find the nearest replica without a zone, leave it while it is slow, and spread over equal replicas.
duration: 1s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 4, pause: 20ms, reads: 0.7, sessions: 0.5}
network: {latency: 200us}
disk: {sync: 1ms}
drills: [quickest-replica]
