// Package bench is the load generator and the benchmarks behind "understudy bench". Each benchmark is a
// struct with a Measure method. The command sets its fields from flags and validates them.
//
// bench.go starts the clusters and prints the tables of all benchmarks. The main benchmark begins in throughput.go. It
// lets the servers take turns, and its load comes from the built-in generator, a client library, redis-benchmark or a real application.
//
// docs/reference/benchmarks.md has the results, and each benchmark's --help describes its method.
//
// # Reading the results
//
// These are the known causes of the low figures:
//
//   - List commands reach a low fraction of Redis's rate because they are very cheap in Redis. Pipelined pops are not combined
//     into one series, because their replies may be long.
//   - Writes to large sets, sorted sets and stream groups are slow because each replica searches a tree. Each replica also builds
//     the result of BITOP, and decodes and sorts the payload of RESTORE.
//   - A Get of the Go client that is not batched passes through the client's router and the leader's actor. The direct reads of
//     Redis clients bypass that actor.
//   - More partitions mean smaller batches, so the same commands need more messages and more syncs. A master that forwards
//     commands spends much of its time in sockets, and in splitting pipelines by partition.
//   - A script across partitions is limited by CPU time, because each replica runs its commands twice, and the coordinator runs
//     the script twice.
//   - The time per key of an import grows slowly with its size. Larger indexes miss the processor's caches more often, and a small
//     import ends before the nodes take their first snapshot.
package bench
