name: roles-of-three
claim: With three nodes, every client is served whichever lasting fault hits whichever role.
duration: 86s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
elastic: {start: init, grace: 15m}
workload: {clients: 2, keys: 4..8, pause: 500ms, reads: 0.4, types: 0.2, blocking: 0.1, sessions: 0.2, publishing: 0.1}
network: {latency: 1ms, lanes: 0.5}
disk: {sync: 3ms}
lasting: {from: 8s, to: 84s}
episodes: {for: 18s, rest: 11s}
