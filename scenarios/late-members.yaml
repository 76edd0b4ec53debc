name: late-members
claim: A new cluster serves all commands while an initial member is missing, and that member catches up when it starts.
duration: 12s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
elastic: {start: incomplete, grace: 4s, spare: 1}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.3, types: 0.3}
network: {latency: 2ms}
disk: {sync: 2ms}
faults:
  - {kind: crash, target: any, every: 12s, for: 1s}
  - {kind: join, target: any, every: 24s, for: 1s}
  - {kind: remove, target: any, every: 24s, for: 1s}
