name: clocks-and-members
claim: New members with wrong clocks do not shift the timestamps of a partition.
duration: 20s
swarm: true
cluster: {nodes: 3..6, partitions: 1..3, replication: 1..3, leases: 0.25}
workload: {clients: 3, keys: 8, pause: 30ms, reads: 0.2, together: 0.1}
network: {latency: 2ms, loss: 0.05, duplicate: 0.05, reorder: 0.1, tail: 0.01}
disk: {sync: 2ms, torn: 0.5}
clock: {drift: 0.0833, offset: 2s, wrong: 0.3}
sizes: {snapshot: 500..50000, trailing: 0..5000}
faults:
  - {kind: jump-clock, target: any, every: 6s, for: 500ms}
  - {kind: crash, target: any, every: 4s, for: 500ms}
  - {kind: change-members, target: leader, every: 1s, for: 500ms}
  - {kind: transfer, target: leader, every: 4s, for: 500ms}
