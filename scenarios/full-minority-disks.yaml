name: full-minority-disks
claim: A faulty node whose disk stays full does not make the healthy majority refuse data for which it has space.
duration: 17s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 4, pause: 200ms, reads: 0.4, types: 0.2}
network: {latency: 1ms}
disk: {sync: 2ms}
sizes: {volume: 300000..600000}
absent: 1
lasting: {from: 4s, to: 17s}
