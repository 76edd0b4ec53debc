name: wrong-clocks
claim: Clients and partitions keep working when clocks are wrong by seconds or years, briefly or permanently.
duration: 30s
swarm: true
cluster: {nodes: 1..5, partitions: 1..4, replication: 1..5, leases: 0.25}
init: true
workload: {clients: 3..6, keys: 4..12, pause: 20ms, reads: 0.4, together: 0.1, sessions: 0.4}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.05, tail: 0.005}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.0833, offset: 2s, wrong: 0.5}
sizes: {snapshot: 500..50000, trailing: 0..5000}
faults:
  - {kind: jump-clock, target: any, every: 2s, for: 500ms}
  - {kind: jump-clock, target: all, every: 10s, for: 500ms}
  - {kind: drift-clock, target: any, every: 4s, for: 4s}
  - {kind: crash, target: any, every: 5s, for: 1s}
  - {kind: crash, target: all, every: 15s, for: 1s}
  - {kind: crash-client, target: any, every: 5s, for: 1s}
  - {kind: transfer, target: any, every: 5s, for: 1s}
  - {kind: isolate, target: leader, every: 6s, for: 2s}
