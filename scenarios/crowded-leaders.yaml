name: crowded-leaders
claim: Overloaded leaders reject the commands that do not fit and notify the right clients.
duration: 5s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
workload: {clients: 8..16, keys: 60, pause: 5ms, reads: 0.1, ahead: 8}
network: {latency: 2ms}
disk: {sync: 3ms}
hardware: {cost: 200us}
sizes: {uncommitted: 200..1000, run: 4..64}
faults:
  - {kind: slow-disk, target: any, every: 3s, for: 1s}
