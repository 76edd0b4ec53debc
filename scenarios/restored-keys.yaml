name: restored-keys
claim: RESTORE replaces a value and its TTL exactly once and wakes blocked clients, and DUMP returns the present value, also during an upgrade.
duration: 10s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
elastic: {start: any, grace: 5s}
workload: {clients: 3..4, keys: 3, pause: 30ms, reads: 0.35, ahead: 2, cancel: 0.02, types: 0.4, expiring: 0.35, blocking: 0.2, dumps: 0.4}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..10000, effort: 10..100000}
faults:
  - {kind: crash, target: any, every: 4s, for: 1s}
  - {kind: isolate, target: leader, every: 8s, for: 1500ms}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: roll-back, target: any, every: 10s, for: 2s}
