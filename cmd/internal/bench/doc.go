// Package bench is the load generator and the benchmarks behind "understudy bench". Each benchmark is a
// struct with a Measure method. The command sets its fields from flags and validates them.
//
// # Shared parts
//
//   - bench.go starts clusters and prints tables, and size.go parses sizes.
//   - load.go has the writers that fill a cluster, and a steady load. tally.go counts replies and errors.
//   - phase.go observes the nodes, leaders.go waits for their leaders, and datadir.go measures their files.
//   - redis.go runs Redis, and systems.go gives it and a cluster the same operations.
//
// # Throughput
//
//   - throughput.go runs the benchmark, turns.go alternates the servers, and target.go describes one server.
//   - generator.go generates the load, with the mixes of spanning.go and worker.go. redisbenchmark.go uses
//     redis-benchmark instead, with the mixes of everyday.go, and driver.go uses a real application.
//   - report.go prints the results, and chart.go draws them.
//   - keyspace.go compares work across partitions with its baselines. publishing.go has its scripts that publish.
//   - sweep.go measures every command, with the cases of sweep_cases.txt, which sweep_server.go runs.
//
// # Memory and disk
//
//   - budget.go measures peak memory against the budget, which budget_peaks.go follows. The loads are in
//     budget_loads.go and budget_extra.go, and their clients in budget_clients.go.
//   - eviction.go measures a cache, whose load is in cache.go.
//   - memory.go measures collections, writecost.go the bytes written to disk, and reclaim.go the return of space.
//
// # Operations
//
//   - latency.go measures a steady load during routine work, with the keys of latency_data.go. latency_report.go prints and
//     draws the results.
//   - failover.go, rolling.go, restart.go and catchup.go stop and start nodes.
//   - soak.go restarts nodes under the long load of soak_load.go, and soak_drift.go compares its parts.
//   - partitions.go changes the partition count, migration.go imports and backs up, and large.go sends large commands.
package bench
