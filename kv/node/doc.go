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
package node
