name: everything
claim: The guarantees hold under any mix of faults.
duration: 30s
swarm: true
cluster: {nodes: 1..7, partitions: 1..4, replication: 1..5, leases: 0.25}
init: true
workload: {clients: 2..6, keys: 3..12, pause: 40ms, reads: 0.4, together: 0.2, ahead: 3, cancel: 0.05, types: 0.15, expiring: 0.15, blocking: 0.05, sessions: 0.4, databases: 0.1, publishing: 0.1, tracking: 0.1, scripts: 0.05, streams: 0.1, spanning: 0.1, transfers: 0.07, queues: 0.03, ordered: 0.3, backups: 0.2, mirrors: 0.3}
network: {latency: 2ms, loss: 0.05, duplicate: 0.05, reorder: 0.1, tail: 0.005, late: 10s, lanes: 0.3}
disk: {sync: 2ms, torn: 0.5, real: 0.05}
clock: {drift: 0.02, offset: 2s, beyond: 0.3}
hardware: {far: 150ms, cost: 40us, slow: 20}
sizes:
  snapshot: 100..100000
  trailing: 0..20000
  generation: 2000..400000
  batch: 1..100000
  inflight: 1..64
  uncommitted: 200..100000
  piece: 50..100000
  segment: 200..60000
  bandwidth: 20000..5000000
  queue: 1000..200000
  run: 1..64
  mailbox: 2..2000
  session: 1000..30000
  flight: 100..1000000
  effort: 10..100000
  message: 64..1000000
  patience: 5000..30000
absent: 0.3
faults:
  - {kind: crash, target: any, every: 4s, for: 2s}
  - {kind: crash, target: leader, every: 6s, for: 2s}
  - {kind: crash, target: all, every: 20s, for: 1s}
  - {kind: pause, target: leader, every: 6s, for: 1s}
  - {kind: stall, target: leader, every: 8s, for: 3s}
  - {kind: slow-node, target: any, every: 8s, for: 2s}
  - {kind: crash-client, target: any, every: 5s, for: 1s}
  - {kind: cut-link, target: any, every: 4s, for: 3s}
  - {kind: cut-pair, target: any, every: 3s, for: 4s}
  - {kind: cut-pair, target: leader, every: 5s, for: 3s}
  - {kind: swizzle, target: all, every: 8s, for: 4s}
  - {kind: isolate, target: leader, every: 8s, for: 3s}
  - {kind: split, target: all, every: 8s, for: 3s}
  - {kind: clog, target: any, every: 6s, for: 2s}
  - {kind: clog-link, target: any, every: 5s, for: 2s}
  - {kind: slow-disk, target: any, every: 8s, for: 2s}
  - {kind: fail-sync, target: any, every: 12s, for: 1s}
  - {kind: fail-append, target: any, every: 12s, for: 1s}
  - {kind: fail-file, target: any, every: 8s, for: 3s}
  - {kind: fail-read, target: any, every: 10s, for: 2s}
  - {kind: fill-disk, target: any, every: 10s, for: 2s}
  - {kind: jump-clock, target: any, every: 8s, for: 1s}
  - {kind: drift-clock, target: any, every: 8s, for: 4s}
  - {kind: stick-disk, target: any, every: 8s, for: 2s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: change-members, target: any, every: 3s, for: 1s}
  - {kind: corrupt, target: any, every: 6s, for: 1s}
  - {kind: corrupt-snapshot, target: any, every: 8s, for: 1s}
  - {kind: misdirect, target: any, every: 10s, for: 1s}
  - {kind: lose-log, target: any, every: 12s, for: 1s}
  - {kind: lose-snapshot, target: any, every: 10s, for: 1s}
  - {kind: wipe, target: any, every: 20s, for: 1s}
  - {kind: stop, target: any, every: 6s, for: 3s}
  - {kind: rot-snapshot, target: any, every: 8s, for: 1s}
  - {kind: cut-client, target: any, every: 3s, for: 3s}
  - {kind: suspend, target: leader, every: 12s, for: 4s}
  - {kind: stale-disk, target: any, every: 12s, for: 3s}
