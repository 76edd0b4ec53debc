name: fallen-leaders
claim: Entries from an earlier term commit only together with an entry from the current term, however often leaders fail.
duration: 40s
cluster: {nodes: 5, partitions: 1, replication: 5, leases: 0.25}
workload: {clients: 3..6, keys: 9..20, pause: 5ms, reads: 0.1}
network: {latency: 20ms, tail: 0.01}
disk: {sync: 10ms, torn: 0.5}
sizes: {snapshot: 100000..1000000, trailing: 20000..100000, generation: 200000..400000, batch: 1..10, inflight: 1..2}
faults:
  - {kind: crash, target: leader, every: 700ms, for: 500ms}
  - {kind: crash, target: any, every: 2s, for: 1s}
  - {kind: isolate, target: leader, every: 1500ms, for: 1500ms}
  - {kind: cut-link, target: leader, every: 500ms, for: 2s}
  - {kind: split, target: all, every: 2s, for: 1s}
