plan: 1
scenario: "combined of busy, slow-links, full-disks"
seed: 61
duration: 30s
cluster: {nodes: 5, partitions: 2, replication: 3, leases: true}
workload: {clients: 4, keys: 8, pause: 20ms, reads: 0.4, together: 0.3, long: 0.7, types: 0.4, expiring: 0.2, scripts: 0.1}
network: {latency: 1ms, loss: 0.02, duplicate: 0.05, reorder: 0.05, tail: 0.0}
disk: {sync: 500us, torn: 0.5}
clocks: []
pairs: []
machines: []
sizes: {snapshot: 571, trailing: 1, generation: 28381, bandwidth: 190007, queue: 116726, piece: 17097, pace: 208948, volume: 187110}
absent: []
faults:
  - {at: 4.488469328s, for: 1.108481378s, kind: transfer, target: leader of 1, struck: 4}
  - {at: 4.719257271s, for: 555.283797ms, kind: transfer, target: leader of 1, to: 1, struck: 3}
  - {at: 5.842230299s, for: 618.851978ms, kind: transfer, target: leader of 1, to: 3, struck: 3}
  - {at: 6.228195237s, for: 894.821362ms, kind: transfer, target: leader of 0, to: 5, struck: 5}
  - {at: 8.239398593s, for: 988.371334ms, kind: crowd-disk, target: 5, after: 6834, struck: 5}
  - {at: 8.702095759s, for: 1.939655785s, kind: crowd-disk, target: 1, after: 7532, struck: 1}
  - {at: 10.009655042s, for: 1.025711194s, kind: crowd-disk, target: 1, after: 704, struck: 1}
  - {at: 10.009655042s, for: 1.736939997s, kind: crowd-disk, target: 2, after: 36, struck: 2}
  - {at: 10.009655042s, for: 1.736239925s, kind: crowd-disk, target: 3, after: 9, struck: 3}
  - {at: 10.009655042s, for: 1.005815797s, kind: crowd-disk, target: 4, after: 74, struck: 4}
  - {at: 10.009655042s, for: 1.364905934s, kind: crowd-disk, target: 5, after: 1964, struck: 5}
  - {at: 13.532371161s, for: 826.5144ms, kind: crash, target: 5, after: 56, struck: 5}
  - {at: 17.501457262s, for: 6.787825249s, kind: crash, target: 3, after: 39, struck: 3}
  - {at: 20.163503801s, for: 514.912282ms, kind: transfer, target: leader of 0, to: 4, struck: 2}
  - {at: 26.992156453s, for: 369.077723ms, kind: crash, target: 5, after: 30, struck: 5}
  - {at: 28.138628168s, for: 519.254514ms, kind: transfer, target: leader of 1, to: 3, struck: 3}
  - {at: 29.595257475s, for: 1.950207184s, kind: crowd-disk, target: 1, after: 305, struck: 1}
  - {at: 29.595257475s, for: 1.441476231s, kind: crowd-disk, target: 2, after: 149, struck: 2}
  - {at: 29.595257475s, for: 2.474104029s, kind: crowd-disk, target: 3, after: 34, struck: 3}
  - {at: 29.595257475s, for: 1.116492259s, kind: crowd-disk, target: 4, after: 85, struck: 4}
  - {at: 29.595257475s, for: 974.425865ms, kind: crowd-disk, target: 5, after: 712, struck: 5}
