// Package driver runs the workloads of package blackbox, and provides the Redis client that they use. The client checks
// every reply against the rules that apply to all commands.
//
// Every client has its own goroutine, but only one goroutine of a run executes at a time. It gives up its turn only
// while it sleeps or waits for the network. Workloads therefore need no locks. They take all randomness from their
// seeded generators and do not depend on the order of maps, so that a seed repeats its trace in the simulator.
package driver
