name: absent-and-damaged
claim: A healthy majority repairs a damaged replica while another member of its group is down.
duration: 10s
cluster: {nodes: 5, partitions: 1..2, replication: 5, leases: 0.25}
workload: {clients: 2, keys: 3..6, pause: 100ms, reads: 0.4}
network: {latency: 2ms, loss: 0.02, duplicate: 0.02, reorder: 0.1}
disk: {sync: 1ms, torn: 0.5}
absent: 1
faults:
  - {kind: corrupt, target: any, every: 1s, for: 4s}
  - {kind: lose-log, target: any, every: 3s, for: 4s}
  - {kind: isolate, target: any, every: 4s, for: 3s}
  - {kind: cut-link, target: any, every: 3s, for: 2s}
  - {kind: crash, target: leader, every: 6s, for: 1s}
