# A plan in which a GET returns an old value, because the leader's clock is far slower than leases allow.
# The other nodes also get a false hint that the leader has exited, so they hold their election early.
# Client 1 then writes at the new leader, and client 3 reads at the old leader.
#
#   understudy sim replay stale-read.yaml --story
plan: 1
scenario: stale-read
seed: 7
duration: 3s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: true}
workload:
  clients: 3
  keys: 1
  pause: 600ms
  reads: 0.4
  only:
    - {client: 1, lane: 1, operations: [7]}
    - {client: 3, lane: 0, operations: [3]}
    - {client: 3, lane: 1, operations: [3]}
network: {latency: 1ms}
disk: {sync: 500us}
clocks: [{node: 1, drift: 500000}, {node: 2, drift: 500000}, {node: 3, drift: 500000}]
faults:
  - {at: 1050ms, for: 1s, kind: drift-clock, target: leader of 0, drift: -500000}
  - {at: 1050ms, for: 1s, kind: isolate, target: leader of 0}
  - {at: 1050ms, for: 1s, kind: cut-client, target: client 1, to: 2}
