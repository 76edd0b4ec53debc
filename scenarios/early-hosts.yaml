name: early-hosts
claim: A node that is asked to host a replica before it has read its journal starts the replica afterwards.
duration: 12s
cluster: {nodes: 4..6, partitions: 1..4, replication: 2..3, leases: 0.25}
workload: {clients: 2, keys: 8, pause: 100ms, reads: 0.2}
network: {latency: 1ms}
disk: {sync: 2ms}
faults:
  - {kind: slow-disk, target: any, every: 2s, for: 4s}
  - {kind: crash, target: any, every: 2s, for: 500ms}
  - {kind: change-members, target: any, every: 1s, for: 1s}
