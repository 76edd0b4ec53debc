name: streams
claim: Stream IDs increase, a group delivers each entry once, and blocked readers miss nothing when leaders, clients and clocks fail.
duration: 10s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 3..4, keys: 2, pause: 40ms, reads: 0.2, ahead: 2, cancel: 0.05, streams: 0.95, sessions: 0.2}
network: {latency: 1ms, loss: 0.02, duplicate: 0.1, reorder: 0.05}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..50000, trailing: 0..5000, piece: 200..10000, effort: 10..100000}
clock: {offset: 2s}
faults:
  - {kind: crash, target: any, every: 3s, for: 1s}
  - {kind: isolate, target: leader, every: 6s, for: 2s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: crash-client, target: any, every: 6s, for: 1s}
  - {kind: cut-client, target: any, every: 5s, for: 1s}
