name: balanced-leaders
claim: Busy leaders spread and then stay, and a light, even or shifting load moves nothing.
duration: 30s
cluster: {nodes: 3..4, partitions: 6..9, replication: 3, leases: 0.25}
elastic: {start: members, grace: 5s}
workload: {clients: 2, keys: 6, pause: 400ms, reads: 0.4, blocking: 0.1, scripts: 0.1, sessions: 0.2, publishing: 0.1, tracking: 0.1, spanning: 0.1, skewed: 0.5}
network: {latency: 1ms, lanes: 0.5}
disk: {sync: 1ms, torn: 0.5}
faults:
  - {kind: move-leader, target: any, every: 15s, for: 1s}
  - {kind: pause-balancing, target: any, every: 60s, for: 1s}
  - {kind: crash, target: leader, every: 40s, for: 1s}
  - {kind: stop, target: any, every: 60s, for: 2s}
  - {kind: transfer, target: any, every: 20s, for: 1s}
drills: [uneven-calls]
