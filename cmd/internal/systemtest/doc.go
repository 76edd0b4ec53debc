// Package systemtest tests the understudy program as a whole, with real sockets, disks and processes. The test binary
// acts as the program when a test starts it again. With -short, only a few smoke tests start nodes.
//
// The tests start nodes in three ways:
//
//   - cluster_test.go runs each node in its own process, so that a test can kill it.
//   - machine_test.go runs serve inside the test's process.
//   - dev_test.go runs dev inside the test's process.
//
// The other files are named after their topics:
//
//   - Failures and restarts: kill, shutdown, ready, damage, space, limits and recover.
//   - Membership and upgrades: join, join_copies, elastic, partitions, full and released.
//   - Security: security, secret_hash, tls, users and remembered.
//   - Status and monitoring: status, status_check, status_rounds, monitoring, page and browser.
//   - The deployment files and the manual's instructions: deploy, install and kubernetes.
//   - Other subcommands: backup, bench, chaos, data, determinism and terminal.
package systemtest
