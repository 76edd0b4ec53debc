name: old-copies
claim: A node on an old copy of its disk, even from when it was the only member, stops serving once another node contacts it.
duration: 30s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: init, grace: 20s, spare: 1}
workload: {clients: 2, keys: 3..6, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.01, duplicate: 0.01, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
faults:
  - {kind: stale-disk, target: controller, every: 6s, for: 10s}
  - {kind: stale-disk, target: any, every: 10s, for: 4s}
  - {kind: join, target: any, every: 20s, for: 1s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: isolate, target: any, every: 8s, for: 2s}
