name: static-beginnings
claim: A static cluster becomes elastic one node at a time and can roll back until the last node is upgraded.
duration: 25s
cluster: {nodes: 1..5, partitions: 1..4, replication: 1..4, leases: 0.25}
elastic: {start: static, grace: 5s, spare: 3}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: remove, target: any, every: 12s, for: 1s}
  - {kind: lose-node, target: any, every: 20s, for: 4s}
  - {kind: crash, target: any, every: 6s, for: 1s}
  - {kind: isolate, target: any, every: 12s, for: 2s}
