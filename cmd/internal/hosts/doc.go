// Package hosts tests nodes that have their own addresses and TCP stacks, in Linux network namespaces. The kernel loses and
// delays their packets, so the tests also cover retransmission, buffers and dead connections, which proxies hide.
//
// The package has only tests. They need root, and run only with the flag -program, which 'make hosts' sets. Each test runs in
// its own network, mount and PID namespaces. They have no route out, and vanish with all their processes and files when
// the test ends.
package hosts
