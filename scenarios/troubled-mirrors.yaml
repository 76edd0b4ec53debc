name: troubled-mirrors
claim: Mirrors keep their guarantees with users whose rules change, eviction, full nodes, long values, slow links and any mix of faults.
duration: 15s
swarm: true
cluster: {nodes: 3..6, partitions: 1..4, replication: 1..3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 3..12, pause: 60ms, reads: 0.2, together: 0.2, ahead: 3, cancel: 0.05, long: 0.02, types: 0.1, expiring: 0.15, blocking: 0.03, scripts: 0.05, sessions: 0.6, databases: 0.1, spanning: 0.25, transfers: 0.05, ordered: 0.3, evicting: 0.3, users: 0.5, mirrors: 1}
network: {latency: 2ms, loss: 0.05, duplicate: 0.05, reorder: 0.1, tail: 0.005, late: 10s, lanes: 0.3}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s, beyond: 0.3}
hardware: {far: 150ms, cost: 40us, slow: 20}
sizes: {snapshot: 2000..100000, trailing: 0..20000, batch: 1..100000, effort: 10..100000, message: 200..1000000, bandwidth: 200000..5000000, memory: 100000..400000, scale: 30..75}
faults:
  - {kind: crash, target: any, every: 6s, for: 2s}
  - {kind: crash, target: all, every: 30s, for: 1s}
  - {kind: stop, target: any, every: 10s, for: 2s}
  - {kind: pause, target: leader, every: 8s, for: 1s}
  - {kind: stall, target: leader, every: 12s, for: 3s}
  - {kind: slow-node, target: any, every: 8s, for: 2s}
  - {kind: split, target: all, every: 12s, for: 3s}
  - {kind: cut-pair, target: leader, every: 8s, for: 3s}
  - {kind: cut-client, target: any, every: 3s, for: 3s}
  - {kind: clog, target: any, every: 6s, for: 2s}
  - {kind: close-client, target: any, every: 10s, for: 500ms}
  - {kind: stick-disk, target: any, every: 12s, for: 2s}
  - {kind: fill-disk, target: any, every: 15s, for: 2s}
  - {kind: jump-clock, target: any, every: 8s, for: 1s}
  - {kind: drift-clock, target: any, every: 8s, for: 4s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: corrupt, target: any, every: 10s, for: 1s}
