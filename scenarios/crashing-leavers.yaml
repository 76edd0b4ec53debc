name: crashing-leavers
claim: Nodes that crash while leaving and rejoining groups delete the data of removed replicas and can still read the rest.
duration: 40s
cluster: {nodes: 4..6, partitions: 3, replication: 3, leases: 0.25}
workload: {clients: 3, keys: 8, pause: 30ms, reads: 0.2}
network: {latency: 1ms}
disk: {sync: 20ms}
sizes: {snapshot: 200..1000, trailing: 0..300, generation: 1500..6000, piece: 50..400, pace: 2000..20000}
faults:
  - {kind: crash, target: any, every: 700ms, for: 300ms}
  - {kind: change-members, target: any, every: 500ms, for: 1s}
