name: balancing-everything
claim: The guarantees hold under all faults combined while the cluster and an operator move replicas and leaders.
duration: 40s
swarm: true
cluster: {nodes: 4..7, partitions: 4..8, replication: 3, zones: 0..4, fill: 75..90, large: 1..2, leases: 0.25}
elastic: {start: any, grace: 4s, spare: 3}
workload: {clients: 2, keys: 3..8, pause: 150ms, reads: 0.4, together: 0.2, ahead: 2, types: 0.15, expiring: 0.15, blocking: 0.05, sessions: 0.3, publishing: 0.1, tracking: 0.1, scripts: 0.05, spanning: 0.1, transfers: 0.07, queues: 0.03, ordered: 0.3, backups: 0.1, skewed: 0.5, mirrors: 0.3}
network: {latency: 2ms, loss: 0.01, duplicate: 0.05, reorder: 0.1, tail: 0.005, lanes: 0.3}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s}
sizes: {memory: 100000..200000, snapshot: 5000..200000, trailing: 0..20000, bandwidth: 500000..5000000, queue: 200000..1000000}
absent: 0.3
faults:
  - {kind: move-replica, target: any, every: 2s, for: 1s}
  - {kind: move-leader, target: any, every: 3s, for: 1s}
  - {kind: pause-balancing, target: any, every: 10s, for: 1s}
  - {kind: crash, target: any, every: 15s, for: 6s}
  - {kind: stop, target: any, every: 40s, for: 2s}
  - {kind: pause, target: any, every: 40s, for: 2s}
  - {kind: isolate, target: any, every: 40s, for: 2s}
  - {kind: split, target: all, every: 60s, for: 2s}
  - {kind: cut-link, target: any, every: 40s, for: 2s}
  - {kind: cut-pair, target: any, every: 40s, for: 2s}
  - {kind: cut-client, target: any, every: 40s, for: 2s}
  - {kind: swizzle, target: all, every: 60s, for: 2s}
  - {kind: clog, target: any, every: 40s, for: 2s}
  - {kind: clog-link, target: any, every: 40s, for: 2s}
  - {kind: stall, target: any, every: 40s, for: 2s}
  - {kind: suspend, target: any, every: 40s, for: 2s}
  - {kind: slow-node, target: any, every: 40s, for: 2s}
  - {kind: crash-client, target: any, every: 40s, for: 2s}
  - {kind: close-client, target: any, every: 40s, for: 2s}
  - {kind: slow-disk, target: any, every: 40s, for: 2s}
  - {kind: fail-sync, target: any, every: 40s, for: 2s}
  - {kind: fail-append, target: any, every: 40s, for: 2s}
  - {kind: fail-file, target: any, every: 40s, for: 2s}
  - {kind: fail-read, target: any, every: 40s, for: 2s}
  - {kind: fill-disk, target: any, every: 40s, for: 2s}
  - {kind: crowd-disk, target: any, every: 40s, for: 2s}
  - {kind: stick-disk, target: any, every: 40s, for: 2s}
  - {kind: exhaust-files, target: any, every: 40s, for: 2s}
  - {kind: corrupt, target: any, every: 40s, for: 2s}
  - {kind: corrupt-snapshot, target: any, every: 40s, for: 2s}
  - {kind: rot-snapshot, target: any, every: 40s, for: 2s}
  - {kind: misdirect, target: any, every: 40s, for: 2s}
  - {kind: lose-log, target: any, every: 40s, for: 2s}
  - {kind: lose-snapshot, target: any, every: 40s, for: 2s}
  - {kind: wipe, target: any, every: 40s, for: 2s}
  - {kind: stale-disk, target: any, every: 40s, for: 2s}
  - {kind: jump-clock, target: any, every: 40s, for: 2s}
  - {kind: drift-clock, target: any, every: 40s, for: 2s}
  - {kind: transfer, target: any, every: 40s, for: 2s}
  - {kind: join, target: any, every: 20s, for: 1s}
  - {kind: drain, target: any, every: 20s, for: 1s}
  - {kind: remove, target: any, every: 20s, for: 1s}
  - {kind: keep, target: any, every: 5s, for: 1s}
  - {kind: replace, target: any, every: 20s, for: 1s}
  - {kind: lose-node, target: any, every: 15s, for: 5s}
  - {kind: lose-volume, target: any, every: 20s, for: 1s}
  - {kind: change-factor, target: any, every: 40s, for: 2s}
  - {kind: change-directory, target: any, every: 40s, for: 2s}
  - {kind: change-partitions, target: any, every: 30s, for: 1s}
  - {kind: change-rules, target: any, every: 15s, for: 1s}
  - {kind: roll-back, target: any, every: 1h, for: 2s}
  - {kind: trial, target: any, every: 1h, for: 4s}
  - {kind: change-users, target: any, every: 40s, for: 2s}
  - {kind: lead, target: any, every: 40s, for: 2s}
  - {kind: switch-master, target: any, every: 40s, for: 2s}
  - {kind: avoid, target: any, every: 40s, for: 2s}
  - {kind: crash, target: controller, every: 30s, for: 1s}
