name: frozen-masters
claim: The Sentinel master is frozen or cut off for a few seconds, and nothing that its clients abandoned overwrites newer data.
duration: 25s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 15m}
workload: {clients: 2, keys: 4..8, pause: 200ms, reads: 0.4, types: 0.2}
network: {latency: 1ms}
disk: {sync: 2ms}
faults:
  - {kind: pause, target: master, every: 2s, for: 3s}
  - {kind: isolate, target: master, every: 4s, for: 3s}
  - {kind: clog, target: master, every: 15s, for: 3s}
  - {kind: pause, target: any, every: 12s, for: 1800ms}
