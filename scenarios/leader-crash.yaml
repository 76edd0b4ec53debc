name: leader-crash
claim: Acknowledged writes survive a leader crash, and a new leader takes over.
duration: 30s
cluster: {nodes: 3, partitions: 2, replication: 3, leases: 0.25}
workload: {clients: 4, keys: 6, pause: 20ms, reads: 0.4, together: 0.2}
network: {latency: 1ms}
disk: {sync: 500us, torn: 0.3}
absent: 0.3
faults:
  - {kind: crash, target: leader, every: 4s, for: 2s}
