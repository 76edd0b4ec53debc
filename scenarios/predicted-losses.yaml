name: predicted-losses
claim: Status predicts which groups the loss of a node or zone stops, and whether the cluster then heals.
duration: 2s
cluster: {nodes: 5..9, partitions: 2..8, replication: 3..5, zones: 1..5, leases: 0.25}
elastic: {start: members, grace: 4s}
workload: {clients: 1, keys: 4, pause: 300ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {memory: 100000..200000}
faults:
  - {kind: crash, target: any, every: 2s, for: 300ms}
drills: [predicted-loss]
