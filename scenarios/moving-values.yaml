name: moving-values
claim: A long value is copied in pieces before it moves, and the copy is used only if the value has not changed.
duration: 10s
cluster: {nodes: 3, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2..3, keys: 4..8, pause: 100ms, reads: 0.3, long: 0.6, types: 0.2}
network: {latency: 1ms, duplicate: 0.03, reorder: 0.1}
disk: {sync: 1ms}
sizes: {snapshot: 20000..500000, trailing: 0..5000, piece: 10000..50000, scale: 40..55}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: crash, target: any, every: 5s, for: 500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: change-rules, target: any, every: 3s, for: 1s}
