package waits

// The reasons for which a Redis connection waits in the front end.
const (
	CommandMemory Reason = endOfRouter + iota
	ReplyMemory
	NodeWindow
	ConnectionWindow
	ExpensiveCommands
	ClientPause
	endOfFrontEnd
)

var frontEndReasons = [endOfFrontEnd]description{
	CommandMemory: {"command_memory", "memory to receive them",
		"Long commands, transactions and unread replies fill the memory for clients. Spread the clients over the nodes, or raise --memory-budget."},
	ReplyMemory: {"reply_memory", "memory for their replies",
		"Long replies are requested faster than clients read them. Spread the clients over the nodes, or raise --memory-budget."},
	NodeWindow: {"node_window", "the commands of other connections to finish",
		"Clients send more than the cluster completes. Look at the other reasons, spread the clients over the nodes, or raise --memory-budget."},
	ConnectionWindow: {"connection_window", "earlier commands of their pipeline to finish",
		"A pipeline is longer than its connection's window, which is normal for a bulk load. Send urgent commands on another connection."},
	ExpensiveCommands: {"expensive_commands", "their turn among expensive commands",
		"Writes to large collections take turns, and so do KEYS, SCAN and long reports. Send fewer of them at once."},
	ClientPause: {"client_pause", "the end of a CLIENT PAUSE",
		"Send CLIENT UNPAUSE to the node, unless the pause is intended."},
}
