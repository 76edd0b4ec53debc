name: mirrors
claim: Reads from a client's own memory are sequentially consistent with all other calls, and watchers miss no change, despite crashes, cuts and wrong clocks.
duration: 12s
cluster: {nodes: 3..5, partitions: 2..4, replication: 3, leases: 0.25}
workload: {clients: 3..4, keys: 4..8, pause: 40ms, reads: 0.2, together: 0.15, ahead: 2, cancel: 0.02, types: 0.05, expiring: 0.15, scripts: 0.03, sessions: 0.7, databases: 0.15, spanning: 0.35, mirrors: 0.7}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1, tail: 0.005}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms, beyond: 0.3}
sizes: {snapshot: 2000..50000, trailing: 0..5000, scale: 40..75}
faults:
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 2s}
  - {kind: cut-link, target: leader, every: 6s, for: 2s}
  - {kind: cut-client, target: any, every: 4s, for: 2s}
  - {kind: pause, target: leader, every: 10s, for: 1s}
  - {kind: slow-disk, target: any, every: 6s, for: 2s}
  - {kind: crash, target: any, every: 8s, for: 1s}
  - {kind: crash-client, target: any, every: 10s, for: 500ms}
  - {kind: jump-clock, target: any, every: 15s, for: 2s}
  - {kind: change-members, target: any, every: 8s, for: 1s}
