package waits

// The reasons for which a call waits in a router.
const (
	Leader Reason = endOfReplica + iota
	WriteWindow
	endOfRouter
)

var routerReasons = [endOfRouter]description{
	Leader: {"leader", "a partition to have a reachable leader",
		"Start the nodes that are down, and check the links between the nodes."},
	WriteWindow: {"write_window", "earlier writes to reach their leader",
		"Long writes fill the link to the leader. Check its bandwidth, or connect clients to the leader's node."},
}
