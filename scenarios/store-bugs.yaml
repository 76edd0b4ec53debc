name: store-bugs
claim: A panic in the store stops only its partition, and a replica with damaged memory is found, kept out of service and rebuilt on request.
duration: 3s
cluster: {nodes: 3..5, partitions: 2, replication: 3..5, leases: 0.25}
workload: {clients: 2, keys: 8, pause: 30ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms, torn: 0.5}
sizes: {snapshot: 2000..20000, trailing: 0..20000, generation: 20000..40000}
faults:
  - {kind: crash, target: any, every: 1s, for: 300ms}
drills: [damaged-memory, damaged-memory, store-panic]
