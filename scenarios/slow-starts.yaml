name: slow-starts
claim: Nodes that read their journals slowly still become idle while another node stays down.
duration: 30s
cluster: {nodes: 3, partitions: 1..4, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 8, pause: 100ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, open: 2s}
absent: 1
faults:
  - {kind: crash, target: all, every: 12s, for: 2s}
