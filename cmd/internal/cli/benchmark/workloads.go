package benchmark

import "github.com/spf13/cobra"

// newWorkloadsTopic returns a help topic, which is a command that only prints its text.
func newWorkloadsTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "workloads",
		Short: "The mixes and their keys, drivers, and comparisons",
		Long: `The benchmark overwrites key:0, key:1, ... on the servers at --addr and --against, and
does not delete those keys afterwards. The mixes hset, lpush and xadd write and delete
{key:0}:bench, and publish sends to a channel of that name. The mix script runs a rate
limiter on {key:N}:limit, which expires after a minute. The mix function runs that limiter
from the library understudy_bench, which stays loaded. Three mixes span partitions: mset
sets two keys, lmove moves from {key:0}:bench to key:N:moved, and job runs a job queue's
script of 25 calls on key:job and key:job:*. The last two delete their keys. In the mix
worker, each connection takes, reads and finishes the jobs of a queue at {key:0}:bench*. The
mix fill writes --keys new keys in each turn, and empties the servers before and afterwards.

With --client go, the Go client runs the mixes of gets and puts, and --connections is the
number of concurrent callers. They share one client, or with --instances many, each has its
own. With --reads sequential, each caller reads in its own session, and the report shows the
routing replica. With --client redis,go, Redis connections run the same load in turns with it.

With --redis-benchmark, there are also mixes for the work of queues, locks and counters. Each
begins with empty servers: counters (INCR), hashes (HSET of three fields), fields (HINCRBY in
one hash), members (SADD), push, pop, move and range (lists), scores (ZADD), ranks (ZINCRBY),
events (XADD with MAXLEN), and the scripts limiter, jobs and format.

With --idle-keys, each server first gets keys in database 1, which stay when it is emptied.
A server writes them again whenever it replaces its log, so they show what a write costs
beside real data. Choose turns with at least as many writes as there are idle keys.

With --driver, a program runs a real job queue on empty servers, and an operation is one
job. Its arguments are a port of 127.0.0.1, --connections as its concurrency, and --keys as
the number of jobs in a turn. It prints the line "ready", and starts when its input is
closed. When all jobs have completed, it prints {"seconds": 1.5, "latencies": [0.002, ...]},
with the seconds that it took to add each job. The generator's CPU time includes its startup.

Absolute figures depend on the machine, so the command can also compare servers. Use
--against for a running server, --redis-server to start Redis, or give several values of
--partitions, --replication-factor or --routing. The servers take turns (A B, B A, ...),
and each finishes its background work before the next starts. The report shows ratios with
their range, and lists what makes the comparison fair or unfair.

By default, a comparison runs ten workloads in about three minutes: gets and puts with 64
and 256 connections and with pipelines, pipelined HSET and LPUSH on one key, and puts of
64 KiB and 1 MiB. Setting --mix, --connections, --pipeline, --value-bytes or --client go
replaces these workloads.`,
	}
}
