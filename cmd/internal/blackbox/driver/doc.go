// Package driver runs the workloads of package blackbox, and provides the Redis client that they use. The client checks
// every reply against the rules that apply to all commands.
//
// Every client has its own goroutine, but only one goroutine of a run executes at a time. It gives up its turn only
// while it sleeps or waits for the network. Workloads therefore need no locks. They take all randomness from their
// seeded generators and do not depend on the order of maps, so that a seed repeats its trace in the simulator.
//
// The files, by topic:
//
//   - A run and its inputs: config.go, faults.go, run.go and workload.go.
//   - Connections: client.go, and pauses.go for the time between operations.
//   - Sending commands: calls.go for pipelines, ways.go for transactions and scripts, and listen.go for push messages.
//   - Commands and their results: command.go, reply.go, errors.go and timing.go.
//   - Special clients: selector.go for databases, and waiter.go for blocking commands.
package driver
