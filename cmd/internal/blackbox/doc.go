// Package blackbox has Redis clients and checks that see only the protocol. The same clients run against the simulated
// cluster of package simtest, with 'make frontend', and against real processes, with 'understudy chaos'.
//
// This package lists the workloads (workloads.go), derives the workloads and their settings from a plan (choose.go and
// faults.go), and runs them (run.go). Two packages below it support all workloads:
//
//   - driver has the Redis client, the scheduling of its goroutines, and the checks that apply to every reply.
//   - frontend runs the workloads in the simulator, for one seed or for a campaign.
//
// Each other package is a workload together with its checks. Its function Run starts clients, records what they see, and
// checks that history after the faults have ended. Most checks are pure functions, so that tests can give them bad
// histories.
//
//   - appends: transactions, pipelines and WATCH on append-only lists
//   - applications: availability through Sentinels and load balancers
//   - backups: consistency of the backups that SYNC sends
//   - caches: client-side caching
//   - connections: commands about one connection or one node
//   - events: keyspace notifications
//   - expiry: TTLs of keys and hash fields
//   - fills: full memory and full disks
//   - evictions: a cache that overfills the memory
//   - keyspace: commands about whole databases, in the workloads keyspace and flushes
//   - loads: pipelined writes that a node merges
//   - longstrings: strings that are read in parts, in the workload strings
//   - pubsub: publishing and subscribing
//   - queues: blocking pops
//   - replicas: sessions at replica ports
//   - slots: cluster connections and redirects
//   - streams: streams and consumer groups
//   - switches: commands that libraries abandon and repeat when the Sentinel master changes
//   - times: TIME in scripts
//   - twins: every data command, compared with the same command in one partition
//   - users: restricted users whose rules change
//
// To add a workload, write its package, add a row to the table in workloads.go, and document its checks in the manual.
package blackbox
