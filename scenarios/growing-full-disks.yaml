name: growing-full-disks
claim: A cluster with full disks grows and heals, and no log runs out of space.
duration: 2s
cluster: {nodes: 3..4, partitions: 1, replication: 3, auto: true, leases: 0.25}
elastic: {start: members, grace: 8s, spare: 3}
workload: {clients: 2, keys: 4, pause: 200ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 20000..500000, trailing: 0..5000, volume: 600000..1200000, piece: 1000..8000, scale: 1..60}
faults:
  - {kind: crash, target: any, every: 2s, for: 300ms}
drills: [full-growth, full-replacement, ruled-growth, ruled-replacement]
