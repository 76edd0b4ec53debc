name: partitioned
claim: The two sides of a network partition never give contradictory answers.
duration: 30s
swarm: true
cluster: {nodes: 3..5, partitions: 2, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 5, keys: 5, pause: 20ms, reads: 0.5, together: 0.2}
network: {latency: 2ms}
disk: {sync: 500us}
clock: {drift: 0.02}
absent: 0.3
faults:
  - {kind: cut-link, target: any, every: 2s, for: 2s}
  - {kind: isolate, target: leader, every: 5s, for: 3s}
  - {kind: split, target: all, every: 6s, for: 3s}
  - {kind: cut-client, target: any, every: 3s, for: 3s}
