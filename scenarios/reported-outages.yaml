name: reported-outages
claim: Status names every partition that has been unable to serve for ten seconds, and no partition that serves.
duration: 2s
cluster: {nodes: 3..5, partitions: 1..3, replication: 3..5, leases: 0.25}
elastic: {start: members, grace: 2m}
workload: {clients: 2, keys: 4, pause: 300ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {volume: 300000..600000}
faults:
  - {kind: crash, target: any, every: 2s, for: 300ms}
drills: [outage]
