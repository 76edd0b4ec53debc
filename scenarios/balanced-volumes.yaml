name: balanced-volumes
claim: Nodes whose volumes are filling are relieved, and no move fills another volume.
duration: 20s
cluster: {nodes: 5..6, partitions: 5..8, replication: 3, zones: 0..3, fill: 85..95, leases: 0.25}
elastic: {start: members, grace: 4s, spare: 1}
workload: {clients: 2, keys: 4, pause: 300ms, reads: 0.3, types: 0.1, spanning: 0.1}
network: {latency: 1ms, lanes: 0.5}
disk: {sync: 1ms, torn: 0.5}
sizes: {volume: 300000..600000, piece: 2000..8000, snapshot: 5000..500000, trailing: 0..5000}
faults:
  - {kind: move-replica, target: any, every: 15s, for: 1s}
  - {kind: pause-balancing, target: any, every: 30s, for: 2s}
  - {kind: crash, target: any, every: 15s, for: 4s}
  - {kind: replace, target: any, every: 40s, for: 1s}
