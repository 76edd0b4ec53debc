name: long-values
claim: A snapshot contains large values as they were when it started, even if they change while it is written.
duration: 10s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
workload: {clients: 3, keys: 4, pause: 10ms, reads: 0.2, long: 0.7}
network: {latency: 1ms}
disk: {sync: 2ms}
sizes: {snapshot: 500..3000, trailing: 0..500, piece: 2000..10000}
faults:
  - {kind: crash, target: any, every: 1s, for: 500ms}
