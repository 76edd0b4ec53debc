name: heavy-journals
claim: A journal whose live data exceeds the generation size triggers snapshots until it is small enough.
duration: 30s
cluster: {nodes: 3, partitions: 3..6, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 12, pause: 100ms, reads: 0.2}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {snapshot: 20000..200000, generation: 2000..8000}
faults:
  - {kind: crash, target: any, every: 8s, for: 1s}
