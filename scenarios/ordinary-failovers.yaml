name: ordinary-failovers
claim: An occasional election or restart on a network with 1% loss disturbs only the clients of the node that stops.
duration: 40s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 15m}
workload: {clients: 2, keys: 4..8, pause: 200ms, reads: 0.4, blocking: 0.1, publishing: 0.1}
network: {latency: 1ms, loss: 0.01}
disk: {sync: 1ms}
faults:
  - {kind: crash, target: leader, every: 25s, for: 2s}
  - {kind: stop, target: next, every: 25s, for: 2s}
  - {kind: pause, target: leader, every: 30s, for: 2s}
  - {kind: transfer, target: any, every: 20s, for: 1s}
