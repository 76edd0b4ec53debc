package waits

// The reasons for which a Redis connection waits in the front end.
const (
	CommandMemory Reason = endOfRouter + iota
	ReplyMemory
	endOfFrontEnd
)

var frontEndReasons = [endOfFrontEnd]description{
	CommandMemory: {"command_memory", "memory to receive them",
		"Clients send long commands faster than the node can run them. Spread the clients over the nodes, or raise --memory-budget."},
	ReplyMemory: {"reply_memory", "memory for their replies",
		"Long replies are requested faster than clients read them. Spread the clients over the nodes, or raise --memory-budget."},
}
