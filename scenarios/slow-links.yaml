name: slow-links
claim: A replica receives a large snapshot over a slow link, even though the transfer outlasts every timeout.
duration: 20s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 20..40, pause: 200ms, reads: 0.1, long: 0.7}
network: {latency: 5ms, loss: 0.02, duplicate: 0.02, reorder: 0.05, lanes: 0.3}
disk: {sync: 2ms}
sizes: {snapshot: 500..3000, trailing: 0..500, piece: 8000..30000, pace: 10000..40000, bandwidth: 100000..1000000, queue: 100000..500000}
absent: 0.3
faults:
  - {kind: crash, target: any, every: 8s, for: 8s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
