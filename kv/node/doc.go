// Package node is the root actor of a server process. It opens the journal, starts a peer for each partition that the
// cluster map assigns to this node, and answers requests for the cluster map and for the node's status.
//
// A node starts in this order:
//
//  1. Its [Node] starts the heartbeats. They read the disk IDs and run IDs, assign an ID to an empty disk, and record
//     this run (disks.go, runs.go).
//  2. Once both IDs are durable, they exchange heartbeats with the other members. The node halts if a member knows it
//     with a different disk or a later run.
//  3. If the disk is new, the node waits until enough members have recorded it. The node has then joined, and starts
//     the snapshot manager and the journal.
//  4. The journal reads its log and reports what it has recovered. The node starts a peer for each replica, and an
//     actor for each tombstone.
//  5. A peer restores its snapshot, if it has one, and starts its replica.
//
// From step 3 on it adopts each newer map, from its replica of the directory group or from a node whose heartbeat names
// a higher epoch (clustermap.go).
//
// # The actors of a node
//
//	node         starts the other actors, and answers requests for the map and for status
//	pulse        exchanges heartbeats with the other nodes
//	journal      writes the votes and entries of all replicas
//	snapshots    writes, sends and fetches snapshots
//	peer/N       drives the replica of Raft group N, which holds partition N-1
//	peer/16385   drives the replica of the directory group, whose number follows the highest possible partition
//	controller   moves replicas and leaders; runs only on the directory group's leader
//	coordinator  runs work across partitions while its node leads partition 0, and some scripts that count subscribers
//	maps         stores the newest cluster map
//	feed         keeps recent messages and changed keys, and sends them to their followers
//	pubsub       follows the feeds for the node's subscribers and tracking connections
//	detour       relays requests around failed links
//	gate         polls the time and holds writes for Go clients that have logged in as users
//
// Package server adds two more: discovery exchanges addresses with nodes that have lost contact, and router/... routes the
// commands of Redis clients.
package node
