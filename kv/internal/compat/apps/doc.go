// Package apps tests unmodified Redis applications against three server processes. It is a separate module so that the product
// does not depend on the applications. The tests need Debian 12, npm, micromamba and user namespaces, so CI does not run them.
// Run the following targets from the root of the repository.
//
// # Applications
//
//	make apps                                  # all programs, in about 40 minutes
//	make apps APP=celery PARTITIONS=changing   # one program, while the partition count changes
//
// The target installs the programs of docs/use/libraries.md. Each program runs once undisturbed, and once while the leader of
// partition 0 is killed. The program uses a surviving node, and must see no error and lose no acknowledged job or value.
//
// The runs are repeated for each word of PARTITIONS, by default "1 16 changing". With "changing", the count goes between 1 and 16
// at least six times. PARALLEL runs share the machine, ten by default. The limits are in real time, so keep the machine idle.
//
// # Sentinel clients
//
// APP=sentinel selects the Sentinel clients, and APP=sentinel-celery/cut selects one client and one fault. Each run has three hosts
// in network namespaces, first with Redis and Sentinel, and then with Understudy. A fault hits the master's host, which also runs
// the client's Sentinel:
//
//   - Kill and freeze send SIGKILL and SIGSTOP to its servers.
//   - Cut drops all its packets.
//   - Split drops only its packets to and from the other servers, so the client still reaches it.
//
// On Understudy, no acknowledged write may be lost. The longest pause must meet the availability guarantee, or exceed the pause on
// Redis by at most one second.
//
// Each cell below has the longest time between two successful operations, in seconds, on Understudy and then on Redis. The figures
// are one run of "make apps APP=sentinel PARTITIONS=1" on two AMD EPYC cores. Understudy has default timeouts. Redis 7.0.15 has two
// replicas and three Sentinels with "down-after-milliseconds 2000".
//
//	Client               Kill       Freeze         Cut                 Split
//	redis-py             0.9 / 3.4  4.8 / 4.6      4.8 / 4.6           4.4 / 0.1
//	celery               2.0 / 7.3  hangs / hangs  9.0 / 10.0          5.2 / 0.2
//	go-redis             0.2 / 4.3  8.2 / 8.0      5.3 / 5.0           2.3 / 0.2 (failed)
//	go-redis-subscriber  1.1 / 3.5  10.1 / 10.1    7.3 / 7.1           4.2 / 10.1 (failed)
//	rueidis              0.1 / 3.3  6.2 / 6.1      6.2 / 5.8           2.8 / 0.1 (failed)
//	ioredis              1.1 / 3.9  3.5 / 5.5      2.5 / 4.4           3.1 / 0.3 (failed)
//	node-redis           2.5 / 6.3  7.1 / 9.7      4.8 / 5.3           5.7 / 2.4 (failed)
//	node-redis-defaults  1.6 / 3.6  3.9 / 5.6      3.7 / 8.2           5.1 / 3.8 (failed)
//	redis-rb             1.1 / 3.4  8.3 / 8.1      5.2 / 5.0           4.2 / 0.0
//	sidekiq              0.9 / 3.3  9.7 / 9.7      6.8 / 6.8           4.3 / 0.3
//	predis               0.9 / 4.1  2.2 / 5.5      5.7 / 4.5 (failed)  5.2 / 0.1 (failed)
//	gitea                2.0 / 5.4  8.1 / 8.2      7.5 / 5.4           4.2 / 1.5
//	haproxy-role         0.5 / 3.1  2.1 / 4.3      1.9 / 3.0           4.3 / 0.1
//	haproxy-sentinels    3.3 / 3.2  1.4 / 3.3      1.3 / 3.5           4.6 / 0.2
//
// "Hangs" means that the client still waited after 30 s, and "failed" that acknowledged writes were missing afterwards. In a split,
// Redis's former master keeps accepting writes, so its pauses are short. It discards those writes when it becomes a replica, which
// may be after the run has ended. In node-redis-defaults, the library has no timeouts, and its Sentinel is on another host.
//
// # Changes of the master
//
//	make switches                                       # all cases, in about six minutes
//	make switches RUN=failover SWITCHES=5 PARTITIONS=16
//
// go-redis, ioredis and redis-py increment counters and take jobs with their default settings, and repeat every request that fails.
// The cases in switches_test.go restart, replace, drain, remove and freeze the master, or restart all nodes behind HAProxy. A case
// fails if a write is doubled or lost, or a job is lost. FLAGS='-program /path/to/understudy' tests another binary.
//
// Each cell below has the number of errors that the application saw, and its longest pause in seconds. The figures are one run with
// one partition on two AMD EPYC cores. With Sentinel, redis-py does not retry by default, so it reports a closed connection as an error.
//
//	Work                                 go-redis  ioredis  redis-py
//	20 restarts of the master            0 / 0.5   0 / 0.5  20 / 0.5
//	20 times SENTINEL FAILOVER           0 / 0.7   0 / 0.7  15 / 0.7
//	node drain and a restart             0 / 0.5   0 / 0.5  1 / 0.5
//	node remove                          0 / 0.6   0 / 0.7  1 / 0.7
//	Two rolling restarts behind HAProxy  0 / 0.5   0 / 0.6  0 / 2.0
//
// # Job queues
//
// "make jobs" checks redelivery with Sidekiq and Celery. "make queues" measures BullMQ and Sidekiq with the drivers in the folder
// queues, and fails unless all 20,000 jobs of each turn complete. To measure a change, give "understudy bench" the flag
// --against-program. Two clusters of the same binary can differ by 5%, so repeat the run before you trust a smaller difference.
package apps
