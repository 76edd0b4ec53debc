package budget

// Clients are the parts of [Shares.Clients], in bytes. The comments give their MiB at the smallest budget.
// docs/internals/request-path.md explains how the front end keeps to them.
type Clients struct {
	Pool     int // 82: commands, replies and pushes, and what connections keep
	Window   int // 4: the router's copies of the commands in flight
	Own      int // 12: what all connections together use without asking
	Tracking int // 4: the keys that clients track
	Scripts  int // 1.5: the texts of scripts
	SlowLog  int // 0.5

	Sockets int // 12: the kernel's receive queues of the connections that the node does not read for now
	Kept    int // 90: the most that connections may keep, which they take from Pool
	Command int // 42: the largest command, which is taken from Pool
	Reply   int // 64: the longest reply, likewise. It holds any element, even one that was stored under a larger budget.
}

// DivideClients returns the parts of the clients' share of a budget.
func DivideClients(total int64) Clients {
	const mostTrackingBytes, longestElementBytes = 128 * mib, 64 * mib
	shares := Divide(total)
	unit := toInt(shares.Clients) / 104
	return Clients{
		Pool:     82 * unit,
		Window:   4 * unit,
		Own:      12 * unit,
		Tracking: toInt(min(shares.Clients/26, mostTrackingBytes)),
		Scripts:  3 * unit / 2,
		SlowLog:  unit / 2,
		Sockets:  12 * unit,
		Kept:     90 * unit,
		Command:  toInt(shares.CommandBytes()),
		Reply:    max(toInt(shares.CommandBytes()), min(64*unit, longestElementBytes)),
	}
}
