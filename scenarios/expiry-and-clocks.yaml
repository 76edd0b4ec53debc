name: expiry-and-clocks
claim: An expired key never reappears, even when leaders disagree about the time and clocks jump by years.
duration: 80s # a large clock jump is accepted only after a minute
cluster: {nodes: 3, partitions: 1..2, replication: 1..3, leases: 0.25}
init: true
workload: {clients: 2..3, keys: 4, pause: 100ms, reads: 0.7, expiring: 0.9, extended: 0.2, spanning: 0.25}
network: {latency: 1ms, duplicate: 0.02}
disk: {sync: 1ms}
clock: {drift: 0.02, offset: 3s, wrong: 0.2}
sizes: {snapshot: 2000..50000, trailing: 0..5000}
faults:
  - {kind: jump-clock, target: leader, every: 20s, for: 1s}
  - {kind: jump-clock, target: all, every: 60s, for: 2s}
  - {kind: transfer, target: any, every: 2s, for: 1s}
  - {kind: crash, target: leader, every: 20s, for: 1s}
