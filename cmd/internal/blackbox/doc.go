// Package blackbox has Redis clients and checks that see only the protocol. The same clients run against the simulated
// cluster of package simtest, with 'make frontend', and against real processes, with 'understudy chaos'.
//
// This package lists the workloads (workloads.go), derives the workloads and their settings from a plan (choose.go and
// faults.go), and runs them (run.go). Two packages below it support all workloads:
//
//   - driver has the Redis client, the scheduling of its goroutines, and the checks that apply to every reply.
//   - frontend runs the workloads in the simulator, for one seed or for a campaign.
//
// Each package in the folder workload is a workload together with its checks. Its function Run starts clients, records what
// they see, and checks that history after the faults have ended. Most checks are pure functions, so that tests can give them
// bad histories. The comment of each package describes its workload, and docs/reference/checks.md lists the checks and
// their exemptions. The workload go-clients runs only on real processes, and is in package chaos.
//
// The clients behave like libraries whose retries are disabled. They use RESP2 or RESP3, connect to any node, and reconnect
// when a connection breaks. Some give up on a slow reply, split what they send, or are slow to read. They send their writes
// in every way: plainly, in pipelines, in transactions, from scripts, across partitions and as large commands. If the
// scenario sets longKeys, that share of most workloads' keys exceeds 16 KiB.
//
// Each seed runs the workloads whose features its plan tests, and draws some of the others. They share the cluster, except
// for those that the table in workloads.go marks as running alone.
//
// # Availability
//
// The scenarios lasting-faults and healthy-cores are made for the workload applications, because their faults last for 25
// seconds. The scenarios named roles-… enumerate the faults with three, five and six nodes. ordinary-failovers has the
// elections, restarts and packet loss that must close no connection.
//
// An application has a timeout of 3.5 or 6 seconds. In half of the runs, all applications share one library's list of
// Sentinels. In a quarter of the runs, an operator sends SENTINEL FAILOVER about every 15 seconds.
//
// The guaranteed ten seconds begin anew with each fault, and when a majority is restored. An application's timeout is added
// while some node is silent to clients. After that time, applications-served allows no failed request, and no pause above
// four seconds.
//
// The checks take the voters of each group, the repair of damaged replicas, the operator's changes of the master and the
// errors of the clocks from samples of the cluster (samples.go). They therefore continue through changes of members. On real
// processes, the samples come from the status of the nodes.
//
// # Changes of the master
//
// The scenarios frozen-masters and moving-fences are made for the workload switches, whose clients abandon a command after a
// timeout of at most a second. In a third of the runs, a new master gets only reads at first. The checks of planned work apply
// to scenarios with "planned: true", such as planned-switches. The timeout is then five seconds, and an operator also sends
// SENTINEL FAILOVER.
//
// # Adding a workload
//
// Write its package, add a row to the table in workloads.go, and run 'make manual' to list its checks in the manual.
package blackbox
