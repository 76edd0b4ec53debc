name: slow-moves
claim: Replica moves finish even when each copy takes longer than the initial move timeout.
duration: 15s
cluster: {nodes: 3..4, partitions: 1..2, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 8s, spare: 1}
workload: {clients: 2, keys: 20..40, pause: 200ms, reads: 0.1, long: 0.7}
network: {latency: 5ms, loss: 0.02, duplicate: 0.02, reorder: 0.05}
disk: {sync: 2ms}
sizes: {snapshot: 500..3000, trailing: 0..500, piece: 8000..30000, pace: 5000..20000}
faults:
  - {kind: replace, target: any, every: 8s, for: 1s}
  - {kind: drain, target: any, every: 15s, for: 1s}
  - {kind: crash, target: any, every: 10s, for: 1s}
