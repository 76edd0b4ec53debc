name: changing-factors
claim: The replication factor can be raised and lowered while nodes join, leave and crash.
duration: 25s
cluster: {nodes: 2..5, partitions: 1..4, replication: 1..5, leases: 0.25}
init: true
elastic: {start: any, grace: 6s, spare: 3}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: change-factor, target: any, every: 2s, for: 1s}
  - {kind: join, target: any, every: 8s, for: 1s}
  - {kind: remove, target: any, every: 12s, for: 1s}
  - {kind: crash, target: any, every: 5s, for: 2s}
  - {kind: split, target: all, every: 12s, for: 2s}
  - {kind: crash-client, target: any, every: 6s, for: 2s}
