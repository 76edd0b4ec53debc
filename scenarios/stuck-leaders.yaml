name: stuck-leaders
claim: A leader whose disk hangs transfers its leadership under any write load.
duration: 40s
cluster: {nodes: 3..5, partitions: 1, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 40, keys: 60, pause: 2s, reads: 0.2}
network: {latency: 1ms}
disk: {sync: 1ms}
faults:
  - {kind: stick-disk, target: leader, every: 12s, for: 14s}
