package waits

// The reasons for which a request waits at a replica.
const (
	LogMemory Reason = iota
	Eviction
	WorkingMemory
	MovingKeys
	Subscribers
	DiskSpace
	Lock
	SlowLink
	LongCommand
	endOfReplica
)

var replicaReasons = [endOfReplica]description{
	LogMemory: {"log_memory", "memory in the log",
		"Writes arrive faster than they are replicated. Check the disks and the links between the nodes, or raise --memory-budget."},
	Eviction: {"eviction", "eviction to make room",
		"Writes arrive faster than keys are evicted. Raise --memory-budget on the fullest node, or add nodes."},
	WorkingMemory: {"working_memory", "working memory",
		"Large commands and replies take turns. Use smaller values, or raise --memory-budget."},
	MovingKeys: {"moving_keys", "keys that move to another partition",
		"Writes are slowed so that the move can finish. Follow it with understudy status, or reduce the write rate."},
	Subscribers: {"subscribers", "subscribers to receive earlier messages",
		"Long messages are published faster than they are delivered. Publish less, check the links, or raise --memory-budget."},
	DiskSpace: {"disk_space", "disk space",
		"A disk is nearly full. Enlarge it, or delete data."},
	Lock: {"lock", "keys that a command across partitions has locked",
		"Give the keys of one transaction or script the same hash tag, or use fewer partitions."},
	SlowLink: {"slow_link", "a link that is backed up with long replies",
		"Check the bandwidth between the nodes and to Go clients, or read smaller values."},
	LongCommand: {"long_command", "a long command of the same partition",
		"Find it with SLOWLOG GET, and divide its work into smaller commands."},
}
