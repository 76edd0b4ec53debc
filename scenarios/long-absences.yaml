name: long-absences
claim: A node that returns after the grace period drops its moved replicas and gets new ones, or exits if it was removed.
duration: 30s
cluster: {nodes: 4..6, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 2s, spare: 3}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
absent: 0.3
faults:
  - {kind: crash, target: any, every: 10s, for: 10s}
  - {kind: isolate, target: any, every: 20s, for: 8s}
  - {kind: pause, target: any, every: 25s, for: 6s}
  - {kind: remove, target: any, every: 12s, for: 1s}
  - {kind: replace, target: any, every: 12s, for: 1s}
