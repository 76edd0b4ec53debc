name: failing-disks
claim: A node halts when a disk write fails and stays out when its disk is lost. Acknowledged writes survive.
duration: 30s
swarm: true
cluster: {nodes: 3..6, partitions: 1..3, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 2..5, keys: 3..9, pause: 20ms, reads: 0.4}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5, real: 0.2}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 2000..200000, segment: 200..60000}
faults:
  - {kind: fail-sync, target: any, every: 8s, for: 1s}
  - {kind: fail-append, target: any, every: 8s, for: 1s}
  - {kind: fail-file, target: any, every: 2s, for: 2s}
  - {kind: fail-read, target: any, every: 6s, for: 2s}
  - {kind: fill-disk, target: any, every: 5s, for: 3s}
  - {kind: slow-disk, target: any, every: 6s, for: 2s}
  - {kind: stick-disk, target: any, every: 6s, for: 2s}
  - {kind: misdirect, target: any, every: 5s, for: 1s}
  - {kind: lose-log, target: any, every: 6s, for: 1s}
  - {kind: lose-snapshot, target: any, every: 6s, for: 1s}
  - {kind: wipe, target: any, every: 15s, for: 1s}
  - {kind: crash, target: any, every: 5s, for: 2s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
