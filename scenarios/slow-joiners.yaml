name: slow-joiners
claim: A new member on a high-latency link becomes a voter only after it has caught up.
duration: 12s
cluster: {nodes: 4..6, partitions: 1, replication: 2..3, leases: 0.25}
workload: {clients: 2..3, keys: 6..12, pause: 20ms, reads: 0.1}
network: {latency: 1ms}
disk: {sync: 500us}
hardware: {far: 150ms}
sizes: {batch: 3000..4000, inflight: 1}
faults:
  - {kind: change-members, target: any, every: 4s, for: 1s}
