package waits

// The reasons for which a call waits in a router, or in the coordinator of calls across partitions. A wait for the memory of a
// reply is not among them, because the front end grants that memory and counts it as [ReplyMemory].
const (
	Leader Reason = endOfReplica + iota
	BusyLeader
	WriteWindow
	LockRetry
	FeatureLevel
	SessionReplica
	SubscriberCounts
	Round
	endOfRouter
)

var routerReasons = [endOfRouter]description{
	Leader: {"leader", "a partition to have a reachable leader",
		"Look for nodes that are down, stopped replicas and faulty links."},
	BusyLeader: {"busy_leader", "a busy leader to accept more commands",
		"The leader has refused commands, or has too many unanswered. Check the waits on its node, reduce the load, or add partitions."},
	WriteWindow: {"write_window", "earlier long writes to be replicated",
		"Long writes arrive faster than their partition completes them. Check the bandwidth between the nodes, and their disks."},
	LockRetry: {"lock_retry", "another attempt at keys that stay locked",
		"A command across partitions or a move of keys is stuck. Check that every partition has a leader, and look for slow scripts."},
	FeatureLevel: {"feature_level", "the cluster to reach their feature level",
		"Upgrade all nodes, end a trial with upgrade --finish, and start or remove the nodes that are down."},
	SessionReplica: {"session_replica", "a reachable replica that has caught up with their session",
		"Start the nodes that are down, and check the links and the disks of the replicas that lag."},
	SubscriberCounts: {"subscriber_counts", "all nodes to count the subscribers for a script",
		"Check the links between the nodes, or change the script so that it does not use the result of PUBLISH."},
	Round: {"round", "earlier commands across partitions",
		"Such commands run in one round at a time. Give the keys of one command, transaction or script the same hash tag."},
}
