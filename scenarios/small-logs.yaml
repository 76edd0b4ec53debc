name: small-logs
claim: Logs keep to their share of the memory, and entries that have left memory still reach followers, backups and restarted replicas.
duration: 8s
cluster: {nodes: 3..4, partitions: 1..4, replication: 3, leases: 0.25}
init: true
workload: {clients: 4..6, keys: 10..40, pause: 10ms, reads: 0.25, together: 0.3, ahead: 6, long: 0.1, types: 0.1, spanning: 0.05, backups: 0.1}
network: {latency: 1ms, loss: 0.005}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 50000..1000000, trailing: 0..50000, generation: 20000..400000, piece: 200..4000, scale: 55}
faults:
  - {kind: crash, target: leader, every: 5s, for: 1s}
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: any, every: 4s, for: 1s}
  - {kind: slow-disk, target: any, every: 3s, for: 1s}
