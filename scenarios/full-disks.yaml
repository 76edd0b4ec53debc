name: full-disks
claim: A node on a full volume rejects new data, serves reads and deletions, can restart, and recovers when space is freed.
duration: 8s
swarm: true
cluster: {nodes: 1..5, partitions: 1..4, replication: 2..3, leases: 0.25}
init: true
workload: {clients: 3, keys: 4..10, pause: 30ms, reads: 0.3, together: 0.3, types: 0.4, expiring: 0.2, scripts: 0.1, spanning: 0.15, transfers: 0.1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..1000000, trailing: 0..20000, generation: 5000..1000000, piece: 200..4000, volume: 100000..300000}
faults:
  - {kind: crowd-disk, target: any, every: 2s, for: 1500ms}
  - {kind: crowd-disk, target: all, every: 5s, for: 1500ms}
  - {kind: crash, target: any, every: 2s, for: 700ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
