name: calm-features
claim: Without faults, messages and invalidations precede the replies to their commands, and nobody is disconnected.
duration: 8s
cluster: {nodes: 3..4, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 6s}
workload: {clients: 2, keys: 4, pause: 200ms, reads: 0.4, publishing: 0.5, tracking: 0.5, sessions: 0.5}
network: {latency: 1ms}
disk: {sync: 500us}
