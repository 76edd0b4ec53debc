name: thin-links
claim: Bursts, catch-ups, long replies and messages cross a slow link about once, at nearly its speed and without errors.
duration: 1s
cluster: {nodes: 3, partitions: 1..3, replication: 3, leases: 0.25}
workload: {clients: 2, keys: 4, pause: 20ms, reads: 0.3}
network: {latency: 1ms, lanes: 1}
disk: {sync: 1ms}
sizes: {snapshot: 2000000..64000000}
drills: [burst, parallel-bursts, long-writes, catch-up, slow-reads, slow-messages, stalled-burst]
