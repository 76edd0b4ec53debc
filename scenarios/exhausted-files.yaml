name: exhausted-files
claim: A node that temporarily cannot open files keeps running and loses no data.
duration: 60s
swarm: true
cluster: {nodes: 1..5, partitions: 1..4, replication: 1..5, leases: 0.25}
init: true
workload: {clients: 2..4, keys: 6..30, pause: 20ms, reads: 0.2}
network: {latency: 2ms, loss: 0.02, tail: 0.01}
disk: {sync: 3ms, torn: 0.5}
sizes: {snapshot: 300..5000, trailing: 0..500, generation: 2000..20000, piece: 50..500}
faults:
  - {kind: exhaust-files, target: any, every: 2s, for: 3s}
  - {kind: exhaust-files, target: leader, every: 5s, for: 6s}
  - {kind: exhaust-files, target: all, every: 15s, for: 5s}
  - {kind: crash, target: any, every: 10s, for: 2s}
  - {kind: isolate, target: any, every: 15s, for: 4s}
