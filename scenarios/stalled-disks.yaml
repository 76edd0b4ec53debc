name: stalled-disks
claim: Entries that a former leader's stalled disk saves late cause no lost writes or wrong reads.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 3..6, keys: 4..16, pause: 5ms, reads: 0.2}
network: {latency: 1ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 5ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {snapshot: 1000..100000, trailing: 0..10000, generation: 5000..200000, batch: 1..100000, inflight: 1..64, uncommitted: 1000..100000}
faults:
  - {kind: stick-disk, target: leader, every: 2s, for: 2500ms}
  - {kind: slow-disk, target: leader, every: 3s, for: 3s}
  - {kind: stick-disk, target: any, every: 3s, for: 2s}
  - {kind: isolate, target: leader, every: 2s, for: 1500ms}
  - {kind: split, target: all, every: 5s, for: 2s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 2s}
  - {kind: stop, target: any, every: 10s, for: 3s}
