name: deaf-leaders
claim: A leader that has transferred its leadership serves no stale read, even if it hears nothing from other nodes.
duration: 20s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 1}
init: true
workload: {clients: 6, keys: 2, pause: 8ms, reads: 0.9, ahead: 3}
network: {latency: 3ms}
disk: {sync: 500us}
faults:
  - {kind: transfer, target: any, every: 100ms, for: 1s}
  - {kind: clog, target: leader, every: 200ms, for: 400ms}
