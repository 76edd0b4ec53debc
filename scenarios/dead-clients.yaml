name: dead-clients
claim: The uploads and long replies of clients that have died do not stop other clients' queues.
duration: 1s
cluster: {nodes: 3, partitions: 1..3, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 4, pause: 20ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {snapshot: 400000..6400000, message: 16000..64000}
drills: [dead-clients]
