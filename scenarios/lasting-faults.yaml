name: lasting-faults
claim: While a fault of one node or link lasts, the other two nodes of a new cluster serve every client.
duration: 40s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
elastic: {start: init, grace: 15m}
workload: {clients: 2..4, keys: 4..8, pause: 150ms, reads: 0.4, types: 0.2, blocking: 0.1, sessions: 0.2, publishing: 0.1}
network: {latency: 1ms}
disk: {sync: 3ms}
absent: 1
lasting: {from: 8s, to: 33s}
