name: pipelines
claim: Without faults, all pipelined commands are answered and each stream keeps its order.
duration: 6s
cluster: {nodes: 3, partitions: 1, replication: 3, leases: 0.25}
init: true
workload: {clients: 2, keys: 20, pause: 20ms, reads: 0.2, ahead: 8}
network: {latency: 1ms}
disk: {sync: 500us}
