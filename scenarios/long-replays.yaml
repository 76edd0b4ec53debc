name: long-replays
claim: After all nodes crash with long logs, elections and replication work normally during the replay.
duration: 8s
cluster: {nodes: 3, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 6, keys: 24, pause: 5ms, reads: 0.1}
network: {latency: 1ms}
disk: {sync: 500us}
sizes: {turn: 1000..65536, apply: 200..400}
faults:
  - {kind: crash, target: all, every: 5s, for: 200ms}
