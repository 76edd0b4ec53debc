name: ailing-nodes
claim: A node that receives nothing or whose disk hangs is marked down. A node that cannot reach a replica is not made leader.
duration: 40s
cluster: {nodes: 4..5, partitions: 2..3, replication: 3..5, leases: 0.25}
elastic: {start: members, grace: 20s, spare: 0}
workload: {clients: 2, keys: 10, pause: 300ms, reads: 0.3}
network: {latency: 2ms, loss: 0.03}
disk: {sync: 2ms}
faults:
  - {kind: clog, target: any, every: 40s, for: 16s}
  - {kind: stick-disk, target: any, every: 40s, for: 20s}
  - {kind: cut-link, target: leader, every: 8s, for: 10s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
  - {kind: crash, target: leader, every: 20s, for: 4s}
