name: watched-keys
claim: WATCH aborts a transaction exactly if its key has changed, while the partition count, the rules and the leaders change.
duration: 12s
cluster: {nodes: 3..4, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 3..4, keys: 4..8, pause: 50ms, reads: 0.35, together: 0.2, ahead: 3, types: 0.6, expiring: 0.2, spanning: 0.15, ordered: 0.3}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: change-rules, target: any, every: 2s, for: 1s}
  - {kind: crash, target: coordinator, every: 8s, for: 500ms}
  - {kind: crash, target: leader, every: 8s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
