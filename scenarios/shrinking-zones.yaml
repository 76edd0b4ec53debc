name: shrinking-zones
claim: While nodes are lost, join and leave, automatic moves leave headroom for writes in a cluster that is mostly full.
duration: 25s
cluster: {nodes: 5..7, partitions: 4..8, replication: 3, zones: 2..4, fill: 50..90, leases: 0.25}
elastic: {start: members, grace: 4s, spare: 2}
workload: {clients: 1, keys: 4, pause: 300ms, reads: 0.3, expiring: 0.15, scripts: 0.15, spanning: 0.1, queues: 0.1}
network: {latency: 1ms}
disk: {sync: 2ms}
sizes: {memory: 100000..200000, snapshot: 20000..1000000}
faults:
  - {kind: lose-node, target: any, every: 10s, for: 12s}
  - {kind: join, target: any, every: 15s, for: 1s}
  - {kind: drain, target: any, every: 40s, for: 1s}
  - {kind: crash, target: controller, every: 15s, for: 6s}
