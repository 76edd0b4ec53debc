name: torn-disks
claim: Acknowledged writes survive crashes that leave torn records on disk.
duration: 30s
swarm: true
cluster: {nodes: 1..3, partitions: 2, replication: 1..3, leases: 0.25}
workload: {clients: 4, keys: 6, pause: 10ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 4ms, torn: 0.8, real: 0.2}
sizes: {segment: 200..60000}
absent: 0.3
faults:
  - {kind: crash, target: any, every: 2s, for: 1s}
  - {kind: crash, target: all, every: 12s, for: 1s}
  - {kind: fail-sync, target: any, every: 6s, for: 1s}
  - {kind: slow-disk, target: any, every: 5s, for: 2s}
