name: late-old-members
claim: An initial member that starts late, with a binary too old for the cluster's feature level, does not participate.
duration: 10s
cluster: {nodes: 3, partitions: 1..2, replication: 3, leases: 0.25}
elastic: {start: incomplete, grace: 8s}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.3, types: 0.3}
network: {latency: 2ms}
disk: {sync: 2ms}
faults:
  - {kind: roll-back, target: any, every: 2s, for: 3s}
