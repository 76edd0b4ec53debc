name: changing-partitions
claim: The partition count rises, falls and is reversed midway while clients work, and every key keeps exactly one owner.
duration: 12s
cluster: {nodes: 3..4, partitions: 1..4, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 5s}
workload: {clients: 2..3, keys: 6..20, pause: 50ms, reads: 0.4, together: 0.2, ahead: 3, cancel: 0.02, sessions: 0.4}
network: {latency: 1ms, loss: 0.02, duplicate: 0.05, reorder: 0.1, late: 2s}
disk: {sync: 1ms, torn: 0.5}
clock: {drift: 0.02, offset: 500ms}
sizes: {snapshot: 2000..50000, trailing: 0..5000, scale: 55..75}
faults:
  - {kind: change-partitions, target: any, every: 1s, for: 1s}
  - {kind: crash, target: coordinator, every: 6s, for: 500ms}
  - {kind: cut-client, target: any, every: 3s, for: 1s}
  - {kind: transfer, target: any, every: 3s, for: 1s}
