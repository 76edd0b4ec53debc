name: lossy-network
claim: Lost, duplicated, delayed and reordered packets cause no wrong answers.
duration: 20s
swarm: true
cluster: {nodes: 3..5, partitions: 1..3, replication: 3, leases: 0.25}
init: true
workload: {clients: 4, keys: 6, pause: 20ms, reads: 0.4, together: 0.2, ahead: 3, cancel: 0.05}
network: {latency: 2ms, loss: 0.1, duplicate: 0.1, reorder: 0.2, tail: 0.01}
disk: {sync: 500us}
