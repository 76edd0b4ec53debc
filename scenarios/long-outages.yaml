name: long-outages
claim: When a node cannot reach a leader for over five seconds, it closes its subscribers and invalidates its caches.
duration: 30s
cluster: {nodes: 3..5, partitions: 2..4, replication: 3, leases: 0.25}
elastic: {start: members, grace: 2m}
workload: {clients: 2, keys: 4, pause: 500ms, reads: 0.4, publishing: 0.5, tracking: 0.5, sessions: 0.5}
network: {latency: 1ms}
disk: {sync: 1ms}
faults:
  - {kind: isolate, target: any, every: 20s, for: 10s}
  - {kind: cut-pair, target: leader, every: 8s, for: 10s}
  - {kind: split, target: all, every: 30s, for: 10s}
  - {kind: pause, target: any, every: 30s, for: 8s}
