name: stopped-leaders
claim: A node that shuts down gracefully transfers all its leaderships, even while other nodes are down.
duration: 60s
cluster: {nodes: 3..5, partitions: 8..12, replication: 3, leases: 0.25}
workload: {clients: 1, keys: 8, pause: 2s, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
faults:
  - {kind: crash, target: any, every: 14s, for: 10s}
  - {kind: stop, target: leader, every: 9s, for: 7s}
