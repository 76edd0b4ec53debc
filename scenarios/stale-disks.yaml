name: stale-disks
claim: A node that starts on an older copy of its disk does not participate until its newest disk is restored.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 2..5, keys: 3..9, pause: 20ms, reads: 0.4}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 500..50000, trailing: 0..10000, generation: 5000..200000}
faults:
  - {kind: stale-disk, target: any, every: 3s, for: 3s}
  - {kind: stale-disk, target: leader, every: 4s, for: 3s}
  - {kind: crash, target: leader, every: 4s, for: 2s}
  - {kind: crash, target: all, every: 10s, for: 500ms}
  - {kind: isolate, target: leader, every: 4s, for: 2s}
  - {kind: isolate, target: any, every: 4s, for: 2s}
  - {kind: pause, target: any, every: 6s, for: 2s}
