name: large-commands
claim: Large commands that are sent in pieces and run in slices are atomic and run exactly once, even when the leader fails.
duration: 8s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 3, keys: 3, pause: 60ms, reads: 0.4, together: 0.3, ahead: 3, cancel: 0.02, types: 0.7, expiring: 0.2, blocking: 0.05, scripts: 0.1, spanning: 0.2, ordered: 0.2}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.05, lanes: 0.3}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..5000, effort: 1000..100000, slice: 50..5000, message: 32..500}
faults:
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
