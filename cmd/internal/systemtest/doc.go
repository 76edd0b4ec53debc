// Package systemtest tests the understudy program as a whole, with real sockets, disks and processes. The test binary
// acts as the program when a test starts it again. With -short, only a few smoke tests start nodes.
//
// The tests start nodes in three ways:
//
//   - cluster_test.go runs each node in its own process, so that a test can kill it.
//   - machine_test.go runs serve inside the test's process.
//   - dev_test.go runs dev inside the test's process.
//
// The other files are named after their topics.
package systemtest
