// Package cli holds what the subcommands of the understudy binary share: exit codes, environment variables, the flags
// for reaching a cluster, help that fits the terminal, and the status line.
//
// The subcommands are in the packages below this one:
//
//   - serve: dev, init and serve
//   - admin: status, ready, node, settings, partitions, upgrade, recover and reset-default-user
//   - data: get, put, del, incr and cas
//   - migrate: import and backup
//   - simulate: sim and chaos
//   - benchmark: bench
//
// Package root assembles them into the program, and package clitest helps to test them. The tests that start nodes are
// in cmd/internal/systemtest.
package cli
