// Package resp lets Redis clients use the cluster. It is a server for versions 2 and 3 of the Redis protocol, which
// passes their commands to a cluster client.
//
// To follow a command, start with conn_dispatch.go. docs/internals/request-path.md lists its routes. The prefix of a file's
// name is its topic:
//
//	server    the ports, and when they accept clients
//	conn      one connection, from the bytes of a command to the bytes of its reply
//	command   the table of commands, and the commands that the front end implements
//	access    logins, users and permissions
//	cluster   what cluster clients see
//	sentinel  what Sentinel clients see
//	push      subscriptions, tracking and MONITOR
//	memory    the memory that connections share
//	receipts  the confirmation that popped elements have reached their clients
//
// # Any node answers any key
//
// Commands become calls of a client, which finds the leader of their keys and
// retries where that is safe. So every Redis library works with the address of any
// one node, and this package does no routing.
//
// For a library that knows about Redis Cluster, CLUSTER SLOTS, SHARDS and NODES name one master (see cluster_masters.go).
// MOVED is sent only on a connection that has asked for one of these, or has declared CLIENT CAPA
// redirect. On any other connection the command is forwarded. Cluster libraries ask on one connection and send their
// commands on others. They are served correctly there as well, and learn of new leaders from the connections on which
// they ask. READONLY turns off redirects for reads, and ASKING turns them off for the next command.
// [Config.StrictCluster] makes each leader a master, and applies the rules of Redis Cluster to every connection (see
// cluster_strict.go and cluster_strict_scan.go).
//
// # The replica port
//
// A connection that [Server.ServeReplica] accepts is a session of the client, so any replica
// answers its reads. The cluster commands list these ports as replicas (see cluster_replicas.go).
//
// # The standalone port
//
// A connection that [Server.ServeStandalone] accepts sees a single Redis server, which is also a Sentinel (see
// server_standalone.go and sentinel.go). The port turns its clients away while the node cannot serve them (see server_service.go).
//
// # The Sentinel port
//
// A connection that [Server.ServeSentinel] accepts sees a Redis Sentinel, with its own command table and channels (see
// sentinel_port.go). It shares the choice of the master, the replies of SENTINEL and the events with the standalone port.
//
// # Pipelines
//
// A connection has two goroutines. The reader parses everything that has arrived, turns it into calls and submits them
// together. The writer sends the replies in the order of the commands, with one write for all replies that are ready.
// All calls of a connection are one stream of the client, and take effect in the order they were sent (conn_order.go has the
// exceptions). Consecutive short writes or reads travel as one call (see series). Commands that do not name their keys (DBSIZE,
// SCAN, FLUSHALL, INFO) wait for all earlier commands, and later commands wait for them.
//
// A short read skips all this if a replica of this node can answer it at once, and if no
// earlier command of the connection that it must follow is in flight (see directReader).
//
// A connection's commands in flight are limited in number and in bytes. Beyond either limit the server stops reading,
// so TCP slows the client down. If a client writes all its commands before it reads, the server buffers its replies or its
// commands, whichever are shorter (see backlog). Apart from a few own bytes for each connection, all memory comes from one pool,
// for which connections wait. A connection takes memory as the bytes of a command arrive (see memory_incoming.go), and before it sends
// a read (see memory_replies.go). Slow clients are closed when others need their memory (see memory_slow_clients.go). While very many connections
// are open, the writer has a goroutine only when it has work. The kernel's queues of the sockets are bounded too (see conn_sockets.go).
//
// Commands count for more while their replies are long or their work is expensive (see costs). A blocking command
// delays only the later commands of its own connection (see command_blocking.go).
//
// A value that is too long for one reply of a store is read in parts by the connection's writer, and all parts must
// have the same version. A value that exceeds the memory for one command is also sent in parts.
//
// Published messages, invalidations and the lines of MONITOR are pushes. They wait in a queue of their
// own, which the writer merges with the replies (see pushQueue).
//
// # Errors
//
// Libraries act on the upper-case code at the start of an error. go-redis retries after LOADING, READONLY, CLUSTERDOWN,
// TRYAGAIN, MASTERDOWN, NOREPLICAS and "ERR max number of clients reached". ioredis retries after MOVED, ASK, TRYAGAIN
// and CLUSTERDOWN. So none of these codes is ever returned for a write that may have taken effect:
//
//	Router error        Code         Meaning
//	router.Unavailable  CLUSTERDOWN  no effect; safe to retry
//	router.Unavailable  ERR          no effect, but later commands are waiting, which libraries would also resend
//	router.Overloaded   OVERLOADED   no effect; retry later at a lower rate (no library does so automatically)
//	router.Unknown      UNKNOWN      may have taken effect; check before retrying
//	router.Invalid      ERR          can never take effect
//
// docs/use/redis.md lists the commands and how they differ from Redis.
//
// # Abandoned connections
//
// A client's host also acknowledges bytes for a connection that its library has abandoned. The front end therefore drops the
// receipt of a pop, so that the element returns to its list, in three cases (see Server.doubts):
//
//   - The node has lost the role of the master, other than in a planned switch.
//   - The node has gone out of service since the pop was submitted.
//   - The node was paused or cut off since the pop was submitted, and the client has closed its side of the connection.
//
// For ten seconds after a pause or a network partition, a master reads the newest map before it reports itself as the master.
package resp
