name: crowded-moves
claim: When many replicas have to move, each node receives a few at a time.
duration: 10s
cluster: {nodes: 4..5, partitions: 10..14, replication: 3, leases: 0.25}
elastic: {start: members, grace: 3s, spare: 2}
workload: {clients: 2, keys: 30, pause: 100ms, reads: 0.2}
network: {latency: 2ms}
disk: {sync: 2ms}
sizes: {moves: 4..64}
faults:
  - {kind: join, target: any, every: 5s, for: 1s}
  - {kind: drain, target: any, every: 8s, for: 1s}
  - {kind: crash, target: any, every: 6s, for: 4s}
  - {kind: change-factor, target: any, every: 10s, for: 1s}
