name: moving-fences
claim: A former Sentinel master stays fenced while keys move to other partitions and replicas restart from snapshots.
duration: 25s
cluster: {nodes: 5..6, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 15m}
workload: {clients: 2, keys: 4..8, pause: 200ms, reads: 0.4, types: 0.2}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {snapshot: 500..5000, trailing: 0..500}
faults:
  - {kind: pause, target: master, every: 2s, for: 3500ms}
  - {kind: isolate, target: master, every: 4s, for: 3500ms}
  - {kind: change-partitions, target: any, every: 2s, for: 1s}
  - {kind: crash, target: any, every: 10s, for: 100ms}
  - {kind: transfer, target: any, every: 4s, for: 1s}
  - {kind: change-rules, target: any, every: 3s, for: 1s}
