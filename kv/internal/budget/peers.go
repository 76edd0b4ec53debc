package budget

import "math"

// Peers are the parts of [Shares.Peers], in bytes. The comments give their MiB at the smallest budget.
// The package comment explains how a node keeps to them.
type Peers struct {
	// These three are the windows of the senders. What they admit is held in the transport's queues.
	Entries int // 4: the entries in flight to one follower
	Replies int // 2: the long replies on their way to one node or Go client, and twice that to all together
	Writes  int // 4: the long writes that the node's router has sent to leaders

	Feeds int // 4: the events that subscribers may still ask for

	Queues      int // 16: all queues of the transport, which then drops messages
	Incoming    int // 4: the long requests that Go clients are sending
	Connections int // 16: the buffers and goroutines of Go clients' connections
	Mirrors     int // 16: the lists of changed keys for mirrors, and the mirrors that wait for a notice
}

// DividePeers returns the parts of the peers' share of a budget.
func DividePeers(total int64) Peers {
	const (
		mostReplyBytes = 16 * mib // fills a fast link
		mostFeedBytes  = 64 * mib
	)
	share := toInt(Divide(total).Peers)
	return Peers{
		Entries:     share / 4,
		Replies:     min(share/8, mostReplyBytes),
		Writes:      min(share/4, math.MaxInt32),
		Feeds:       min(share/4, mostFeedBytes),
		Queues:      share,
		Incoming:    share / 4,
		Connections: share,
		Mirrors:     share,
	}
}
