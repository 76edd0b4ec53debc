name: lost-replies
claim: With redelivery, no popped job is lost while nodes crash, freeze and lose power.
duration: 20s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 15m}
workload: {clients: 2, keys: 4, pause: 200ms, reads: 0.4, types: 0.2, scripts: 0.1, spanning: 0.1, notifications: 0.2, backups: 0.5, jobs: 1}
network: {latency: 1ms}
disk: {sync: 2ms, torn: 0.5}
sizes: {snapshot: 5000..50000, trailing: 0..5000}
faults:
  - {kind: crash, target: master, every: 12s, for: 2s}
  - {kind: pause, target: master, every: 20s, for: 4s}
  - {kind: isolate, target: master, every: 20s, for: 4s}
  - {kind: crash, target: all, every: 60s, for: 1s}
  - {kind: transfer, target: any, every: 5s, for: 1s}
