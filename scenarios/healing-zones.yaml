name: healing-zones
claim: Healing leaves headroom for writes when nodes or a zone stay faulty beyond the grace period.
duration: 46s
cluster: {nodes: 5..9, partitions: 4..6, replication: 3, zones: 3..4, fill: 50..90, leases: 0.25}
elastic: {start: members, grace: 8s}
workload: {clients: 1, keys: 4, pause: 300ms, reads: 0.3, types: 0.1, expiring: 0.15, blocking: 0.05, scripts: 0.15, spanning: 0.1, queues: 0.1}
network: {latency: 1ms, lanes: 0.5}
disk: {sync: 2ms}
sizes: {memory: 100000..200000, snapshot: 20000..1000000}
lasting: {from: 8s, to: 46s}
episodes:
  for: 38s
  rest: 1s
  kinds: [down, silent, frozen-disk, full-disk, lossy, congested, crawling-disk, failing-disk]
  roles: [master, leader, directory-leader, follower]
  companions: 0..2
