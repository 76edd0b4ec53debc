name: damaged-replicas
claim: No move drops a sound replica while another is damaged, and healing leaves a quarantined replica alone.
duration: 3s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
elastic: {start: members, grace: 8s}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..20000, trailing: 0..20000}
faults:
  - {kind: crash, target: any, every: 2s, for: 300ms}
drills: [damaged-memory]
