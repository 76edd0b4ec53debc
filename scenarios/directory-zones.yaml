name: directory-zones
claim: The directory group tolerates the failures that the partitions tolerate. An upgraded cluster moves it only on request.
duration: 20s
cluster: {nodes: 5..7, partitions: 1..3, replication: 3..7, zones: 2..4, leases: 0.25}
elastic: {start: members, grace: 5s, spare: 2}
workload: {clients: 1..2, keys: 4, pause: 200ms, reads: 0.3}
network: {latency: 2ms, loss: 0.01, duplicate: 0.05, reorder: 0.05}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..20000, trailing: 0..2000}
faults:
  - {kind: trial, target: any, every: 1h, for: 4s}
  - {kind: change-directory, target: any, every: 5s, for: 3s}
  - {kind: change-factor, target: any, every: 20s, for: 1s}
  - {kind: change-users, target: any, every: 5s, for: 1s}
  - {kind: crash, target: controller, every: 6s, for: 1s}
  - {kind: crash, target: any, every: 6s, for: 1s}
  - {kind: isolate, target: any, every: 10s, for: 2s}
  - {kind: lose-node, target: any, every: 40s, for: 2s}
  - {kind: join, target: any, every: 30s, for: 1s}
