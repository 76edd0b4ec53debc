name: loaded-cores
claim: Work for a node with a lasting fault fills no queue or window that the healthy nodes need to serve their clients.
duration: 24s
swarm: true
cluster: {nodes: 3..4, partitions: 1..3, replication: 3, leases: 0.25}
init: true
elastic: {start: members, grace: 8s}
workload: {clients: 2..3, keys: 4..10, pause: 50ms, reads: 0.3, ahead: 3, long: 0.02, types: 0.15, expiring: 0.1, blocking: 0.1, scripts: 0.05, streams: 0.1, sessions: 0.2, publishing: 0.1, tracking: 0.1, notifications: 0.1, spanning: 0.1, queues: 0.05, backups: 0.1}
network: {latency: 1ms, loss: 0.01}
disk: {sync: 1ms}
sizes: {snapshot: 20000..200000, trailing: 0..20000, generation: 100000..400000, inflight: 4..64, uncommitted: 20000..200000, feed: 20000..100000}
absent: 1
lasting: {from: 5s, to: 22s}
