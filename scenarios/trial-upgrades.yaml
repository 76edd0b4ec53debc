name: trial-upgrades
claim: While one node holds the feature level, all nodes can run the new release and go back. The level rises when the operator ends the trial.
duration: 15s
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s, spare: 1}
workload: {clients: 2..3, keys: 3, pause: 100ms, reads: 0.3, ahead: 4, cancel: 0.2, types: 0.2, expiring: 0.1, sessions: 0.2, scripts: 0.1, spanning: 0.1}
network: {latency: 2ms, loss: 0.02, duplicate: 0.2, reorder: 0.05, late: 1s}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 500..20000, trailing: 0..2000}
faults:
  - {kind: trial, target: any, every: 1h, for: 12s}
  - {kind: crash, target: any, every: 6s, for: 500ms}
  - {kind: crash, target: controller, every: 8s, for: 1s}
  - {kind: isolate, target: any, every: 10s, for: 1s}
  - {kind: pause, target: any, every: 10s, for: 1s}
  - {kind: lose-node, target: any, every: 40s, for: 2s}
  - {kind: join, target: any, every: 20s, for: 1s}
