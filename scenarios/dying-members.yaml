name: dying-members
claim: Membership changes during long outages never make a group depend on nodes that are down.
duration: 40s
cluster: {nodes: 5..7, partitions: 2..4, replication: 3..5, leases: 0.25}
workload: {clients: 2, keys: 8, pause: 100ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
hardware: {far: 150ms}
sizes: {batch: 1..2000, inflight: 1..4}
faults:
  - {kind: crash, target: any, every: 3s, for: 8s}
  - {kind: change-members, target: any, every: 1s, for: 1s}
