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
// bad histories. README.md describes the workloads.
//
// To add a workload, write its package, add a row to the table in workloads.go, and document its checks in the manual.
package blackbox
