// Package cluster simulates a whole cluster and its clients according to a plan, and checks the outcome.
//
// A run has five phases, which run.execute shows in order: build the cluster, run the workload under faults, heal, wait
// until the cluster is idle, and report. The prefix of a file's name gives its role.
//
// # Core
//
//   - run.go: the phases of a run, and the list of steps that follow healing.
//   - build.go: creates the servers, disks, network and clients for a plan.
//   - monitor.go: translates the events of the simulated world into calls of package check.
//   - elastic.go: the server processes and the operator of an elastic cluster, with the faults that change its members.
//   - partitions.go: follows the layout while the partition count changes.
//   - hints.go: tells servers that a process has exited, as refused connections would.
//   - report.go: the verdict and the statistics of a run.
//   - live*.go: a [Live] cluster, whose clients are a program outside the simulator.
//
// # Workloads: workload*.go
//
// A workload generates what clients do while faults are injected. Some of these files also have their feature's drills.
//
//   - workload.go: a lane, which submits operations and records their outcomes.
//   - operations, commands, fields, streams, lua, databases, payloads: the commands for each kind of data.
//   - families: commands that span partitions.
//   - sessions, direct: reads in sessions, and direct reads.
//   - pubsub, pubsub_order, notifications, bursts, tracking: subscribers, publishers and client-side caches.
//   - backups, users, rising: backups, Redis users, and new keys that are written while keys move.
//   - eviction: a cache that overfills the memory, and changes of the setting of eviction.
//   - callers: steady users of each feature, for the availability check.
//
// # Faults: fault*.go
//
//   - fault.go: injects the strikes of a plan, and has the faults of processes, clocks and the network.
//   - disks, disk_copies: failing and damaged disks, and restarts on an old copy of a disk.
//   - absences: lasting faults of a minority of the servers.
//   - members, leaders, late_member: membership changes, leadership changes, and an initial member that starts late.
//   - releases, memory_limits: servers that run an older release, or have another memory limit.
//
// # Drills: drill*.go
//
// A drill is a fixed sequence of calls and faults with an exact expected outcome. It runs on the healed cluster.
//
//   - drill.go: the steps and assertions that all drills use.
//   - features, expiry, waiters, sessions: the memory limit, expiry, blocking commands and sessions.
//   - replicas: divergence, panics, feature levels, long replies and restarts.
//   - rounds, rounds_work: work across partitions.
//   - elastic, leaders, directory_outage: the controller, and the loss of the directory group's majority.
//   - full: growth and replacement in a cluster whose memory or disks are full.
//   - links, space, write_methods: slow links, full disks, and the kinds of write that fill them.
//
// # Checks: check_*.go
//
// These files feed package check with observations from inside the servers, and have the checks that drive the cluster.
//
//   - stores, jobs, sizes: wrappers that observe state machines and disks, and the true size of the data.
//   - decisions, readiness, rounds, new_waiters, overload: controllers, readiness, locks, waiters and load limits.
//   - room, log_memory: whether the data can fit into the servers' memory, and the memory of the logs.
//   - availability: how long clients wait while servers are absent.
//   - offline, quarantine: offline reads of a disk, and a server that runs by itself on an old copy of its disk.
//   - healed, settled, copying: progress, convergence and idleness after healing, and the time allowed for them.
//   - status, status_links: what the nodes report about themselves and their links.
package cluster
