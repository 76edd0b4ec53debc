name: balanced-memory
claim: Filling nodes are relieved without harm, while an operator moves replicas and nodes of unequal size come and go.
duration: 25s
cluster: {nodes: 5..7, partitions: 5..8, replication: 3, zones: 0..4, fill: 80..95, large: 0..2, leases: 0.25}
elastic: {start: members, grace: 4s, spare: 2}
workload: {clients: 2, keys: 4, pause: 300ms, reads: 0.3, types: 0.1, expiring: 0.1, blocking: 0.05, scripts: 0.1, spanning: 0.1}
network: {latency: 1ms, lanes: 0.5}
disk: {sync: 1ms, torn: 0.5}
sizes: {memory: 100000..200000, snapshot: 20000..1000000}
faults:
  - {kind: move-replica, target: any, every: 8s, for: 1s}
  - {kind: move-leader, target: any, every: 15s, for: 1s}
  - {kind: pause-balancing, target: any, every: 25s, for: 2s}
  - {kind: crash, target: any, every: 20s, for: 6s}
  - {kind: crash, target: controller, every: 30s, for: 1s}
  - {kind: lose-node, target: any, every: 40s, for: 6s}
  - {kind: replace, target: any, every: 40s, for: 1s}
  - {kind: join, target: any, every: 40s, for: 1s}
  - {kind: drain, target: any, every: 50s, for: 1s}
  - {kind: keep, target: any, every: 10s, for: 1s}
drills: [uneven-bytes]
