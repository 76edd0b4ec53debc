// Package cluster simulates a whole cluster and its clients according to a plan, and checks the outcome.
//
// A run has five phases, which run.execute shows in order: build the cluster, run the workload under faults, heal, wait
// until the cluster is idle, and report. The monitor translates the events of the simulated world into calls of package
// check. The prefix of a file's name gives its role:
//
//   - workload: what clients do while faults are injected. A thread submits the operations and records their outcomes.
//     Some of these files also have their feature's drills.
//   - fault: the injection of a plan's strikes.
//   - drill: a fixed sequence of calls and faults with an exact expected outcome, which runs on the healed cluster.
//   - check: observations from inside the servers for package check, and the checks that drive the cluster.
//   - live: a [Live] cluster, whose clients are a program outside the simulator.
package cluster
