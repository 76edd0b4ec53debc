name: idle-cores
claim: Groups that have quiesced serve the next client although a fault of their leader or of a link lasts.
duration: 30s
cluster: {nodes: 3..5, partitions: 1..4, replication: 3..5, leases: 0.25}
init: true
workload: {clients: 1..2, keys: 4..8, pause: 15s, reads: 0.5, blocking: 0.1, sessions: 0.3}
network: {latency: 2ms}
disk: {sync: 1ms}
absent: 1
lasting: {from: 8s, to: 28s}
