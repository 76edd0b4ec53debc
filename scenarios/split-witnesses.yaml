name: split-witnesses
claim: A node is not marked down when only a few other nodes cannot reach it.
duration: 15s
cluster: {nodes: 5..6, partitions: 1, replication: 3, leases: 0.25}
elastic: {start: members, grace: 20s, spare: 0}
workload: {clients: 2, keys: 4, pause: 300ms, reads: 0.3}
network: {latency: 2ms}
disk: {sync: 2ms}
faults:
  - {kind: cut-pair, target: controller, every: 6s, for: 10s}
  - {kind: cut-link, target: any, every: 3s, for: 8s}
