// Package kv is the folder of the whole server. Its subfolders are listed here from the core outwards.
//
// A request passes through these packages:
//
//	server/resp  the Redis front end, which parses commands and writes replies
//	router       finds the partition and its leader, and batches and retries requests
//	node         the root actor of a node, which starts the replicas and exchanges heartbeats
//	store        the state machine of one partition, which a replica runs (see raft/peer)
//	redis        the table of Redis commands, and their implementations
//	collection   lists, sets, hashes, sorted sets and streams
//
// These packages keep the cluster together:
//
//	directory    the replicated state machine that holds the members and the placement
//	controller   detects failed nodes, and moves replicas and leaders
//	wire         the messages between clients and nodes
//	readiness    the rules for when a node is ready
//	server       runs a node on Hollywood, TCP and real disks
//
// These packages add features:
//
//	pubsub, notify    subscriptions and keyspace notifications
//	eviction, scope   eviction policies, and the keys to which a setting applies
//	reply             the encoding of Redis replies
//	importer          import from Redis
//	backup, archive   copies of a running cluster
//	recovery          offline repair after the loss of a majority
//
// The folder internal has the parts that other modules cannot import:
//
//	access       users and their permissions
//	coordinator  two-phase commit across partitions
//	data         the table of keys, and the formats of values
//	placement    the planners of balancing, zones and prefix rules
//	scripting    the Lua interpreter and function libraries
//
// docs/internals/packages.md lists all packages.
//
// The names in this package are aliases for programs that were written before the store had its own folder.
//
// Deprecated: Use [github.com/understudy-kv/understudy/kv/store].
package kv
