name: lost-volumes
claim: A node with an empty disk replaces the member at its address and always gets a new ID.
duration: 25s
cluster: {nodes: 3..5, partitions: 2..4, replication: 3, leases: 0.25}
init: true
elastic: {start: any, grace: 10s, spare: 4}
workload: {clients: 2..3, keys: 4..10, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 10000..200000}
faults:
  - {kind: lose-volume, target: any, every: 5s, for: 1s}
  - {kind: wipe, target: any, every: 20s, for: 1s}
  - {kind: crash, target: any, every: 6s, for: 1s}
  - {kind: cut-pair, target: any, every: 8s, for: 2s}
