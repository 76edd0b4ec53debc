name: growing-clusters
claim: A cluster that starts with one node spreads replicas and leaders over the nodes that join, despite crashes.
duration: 20s
cluster: {nodes: 3, partitions: 2..6, replication: 3, leases: 0.25}
init: true
elastic: {start: init, grace: 8s, spare: 4}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: join, target: any, every: 5s, for: 1s}
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: crash, target: all, every: 20s, for: 500ms}
  - {kind: cut-link, target: any, every: 8s, for: 2s}
