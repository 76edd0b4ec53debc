name: rolling-restart
claim: No data is lost when nodes shut down gracefully and restart one after another.
duration: 40s
cluster: {nodes: 3..5, partitions: 3, replication: 3, leases: 0.25}
init: true
workload: {clients: 4, keys: 6, pause: 20ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us, torn: 0.3}
faults:
  - {kind: stop, target: next, every: 3s, for: 1s}
