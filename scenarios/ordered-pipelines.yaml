name: ordered-pipelines
claim: The commands of a pipeline take effect in their order across partitions, whether they read, write or run scripts.
duration: 8s
cluster: {nodes: 3..4, partitions: 2..5, replication: 3, leases: 0.25}
workload: {clients: 2..3, keys: 4, pause: 50ms, reads: 0.4, ahead: 6, cancel: 0.02, types: 0.3, expiring: 0.2, databases: 0.1, scripts: 0.1, spanning: 0.65, transfers: 0.2, ordered: 0.85, sessions: 0.2}
network: {latency: 1ms, loss: 0.01, duplicate: 0.05, reorder: 0.2}
disk: {sync: 1ms, torn: 0.5}
clock: {offset: 100ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, message: 64..1000000}
faults:
  - {kind: crash, target: any, every: 5s, for: 1s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: cut-client, target: any, every: 6s, for: 1s}
  - {kind: pause, target: leader, every: 8s, for: 1s}
