name: unequal-servers
claim: Slow nodes, high latency, limited bandwidth and very old packets cause delays but no wrong answers.
duration: 30s
swarm: true
cluster: {nodes: 2..7, partitions: 1..3, replication: 2..7, leases: 0.25}
init: true
workload: {clients: 2..6, keys: 3..9, pause: 10ms, reads: 0.5}
network: {latency: 2ms, loss: 0.02, duplicate: 0.1, reorder: 0.1, tail: 0.005, late: 8s, lanes: 0.3}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 2s, beyond: 0.4}
hardware: {far: 250ms, cost: 40us, slow: 50}
sizes: {snapshot: 1000..100000, bandwidth: 10000..1000000, queue: 500..50000, run: 1..64, mailbox: 2..500}
absent: 0.3
faults:
  - {kind: crash, target: leader, every: 6s, for: 2s}
  - {kind: crash-client, target: any, every: 4s, for: 500ms}
  - {kind: stall, target: leader, every: 5s, for: 3s}
  - {kind: slow-node, target: leader, every: 6s, for: 2s}
  - {kind: cut-pair, target: leader, every: 5s, for: 3s}
  - {kind: swizzle, target: all, every: 8s, for: 4s}
  - {kind: clog-link, target: leader, every: 5s, for: 2s}
  - {kind: drift-clock, target: any, every: 5s, for: 3s}
  - {kind: transfer, target: any, every: 4s, for: 1s}
