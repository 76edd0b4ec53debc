name: planned-switches
claim: An operator restarts, avoids, drains or removes the Sentinel master, and no write is doubled and no job is lost.
duration: 25s
planned: true
cluster: {nodes: 4..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 15m}
workload: {clients: 2, keys: 4..8, pause: 200ms, reads: 0.4, types: 0.2}
network: {latency: 1ms}
disk: {sync: 3ms}
faults:
  - {kind: stop, target: master, every: 8s, for: 1s}
  - {kind: stop, target: any, every: 40s, for: 1s}
  - {kind: lead, target: any, every: 12s, for: 100ms}
  - {kind: avoid, target: master, every: 25s, for: 2s}
  - {kind: drain, target: master, every: 25s, for: 2s}
  - {kind: remove, target: master, every: 25s, for: 2s}
