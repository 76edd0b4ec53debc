name: idle-groups
claim: Idle groups send no messages, but still notice node failures, restarts and new requests.
duration: 90s
swarm: true
cluster: {nodes: 3..5, partitions: 6..16, replication: 3..5, leases: 0.25}
workload: {clients: 1, keys: 40, pause: 1s, reads: 0.5, sessions: 0.4}
network: {latency: 1ms, loss: 0.01, duplicate: 0.01, reorder: 0.05, tail: 0.002}
disk: {sync: 1ms, torn: 0.3}
clock: {drift: 0.02, offset: 1s}
faults:
  - {kind: crash, target: any, every: 15s, for: 3s}
  - {kind: crash, target: leader, every: 20s, for: 8s}
  - {kind: crash, target: all, every: 40s, for: 1s}
  - {kind: isolate, target: any, every: 20s, for: 5s}
  - {kind: cut-link, target: any, every: 20s, for: 5s}
  - {kind: pause, target: any, every: 20s, for: 3s}
  - {kind: split, target: all, every: 30s, for: 5s}
