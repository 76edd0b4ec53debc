name: crowded-resizes
claim: A change of the partition count loses nothing when memory and disks are full, and backups hold each key once.
duration: 12s
swarm: true
cluster: {nodes: 3..4, partitions: 1..4, replication: 2..3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 3, keys: 4..10, pause: 50ms, reads: 0.25, together: 0.2, types: 0.3, expiring: 0.15, databases: 0.1, spanning: 0.15, transfers: 0.15, notifications: 0.15, backups: 1}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05}
disk: {sync: 1ms, torn: 0.5}
clock: {offset: 500ms}
sizes: {snapshot: 2000..100000, trailing: 0..5000, generation: 5000..100000, piece: 200..4000, memory: 4000..60000, volume: 200000..400000, scale: 40..70}
faults:
  - {kind: change-partitions, target: any, every: 700ms, for: 1s}
  - {kind: crowd-disk, target: any, every: 3s, for: 1500ms}
  - {kind: crash, target: any, every: 5s, for: 700ms}
  - {kind: cut-client, target: any, every: 4s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: change-rules, target: any, every: 3s, for: 1s}
