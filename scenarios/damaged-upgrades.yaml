name: damaged-upgrades
claim: When a static cluster with damaged journals starts its directory group, no node is ready before its replica is repaired.
duration: 10s
cluster: {nodes: 3..4, partitions: 1..2, replication: 3, leases: 0.25}
elastic: {start: static, grace: 20s, spare: 1}
workload: {clients: 1, keys: 4, pause: 200ms, reads: 0.3}
network: {latency: 2ms, loss: 0.02}
disk: {sync: 2ms, torn: 0.5}
faults:
  - {kind: corrupt, target: any, every: 3s, for: 200ms}
  - {kind: isolate, target: any, every: 5s, for: 2s}
