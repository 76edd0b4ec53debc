name: leaderless-reads
claim: Replicas answer session reads without a leader or a majority, and idle partitions close their timestamps on demand.
duration: 20s
cluster: {nodes: 3, partitions: 3..8, replication: 3, leases: 0.25}
workload: {clients: 3..4, keys: 8..16, pause: 40ms, reads: 0.9, expiring: 0.1, sessions: 1}
network: {latency: 1ms, duplicate: 0.02}
disk: {sync: 1ms, torn: 0.5}
clock: {offset: 200ms}
faults:
  - {kind: crash, target: any, every: 5s, for: 3s}
  - {kind: isolate, target: leader, every: 4s, for: 3s}
  - {kind: swizzle, target: all, every: 10s, for: 3s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
