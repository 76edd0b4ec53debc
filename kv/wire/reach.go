package wire

import "github.com/understudy-kv/understudy/actors"

// WatchReach asks the root actor of the sender's own node for a [Reach], now and after every change. A node has one
// watcher, which is also sent each map that changes the Sentinel master. Neither message crosses the network.
type WatchReach struct{}

// A Reach lists the members with which a node cannot exchange heartbeats in both directions.
type Reach struct {
	Unreachable []actors.NodeID
	// Flapping reports that the node has repeatedly lost most of its links, while a majority of the members has not.
	// It is also set if the node is among Withdrawn.
	Flapping bool
	// Withdrawn lists the members that are out of service because their links are lossy or too slow. It must not be changed.
	Withdrawn []actors.NodeID
}

// Broken reports whether messages are lost in at least one direction between the two nodes.
func (h Hearing) Broken() bool { return h.Silent || h.Deaf }

// A MasterReport sets the [NodeStatus.MasterEpoch] of the sender's own node. It does not cross the network.
type MasterReport struct{ Epoch uint64 }
