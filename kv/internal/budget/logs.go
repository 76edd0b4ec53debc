package budget

// Logs are the parts of [Shares.Logs], in bytes for all replicas together. The comments give their MiB at the smallest budget.
// The package comment explains how a node keeps to them.
type Logs struct {
	Cached      int // 6: the data of long entries that were applied
	Replaceable int // 10: the rest of the applied entries that no snapshot covers
	Trailing    int // 2: the rest of the entries before the snapshots
	Capture     int // 8: what running snapshots add
	Pending     int // 4: the entries that are not applied, and 4 more for their commands or journal records
	Waiting     int // 4: the commands from other nodes that wait for these entries
	Buffer      int // 1: a record of the journal, and 1 more for its copies on the way to the disk
}

// DivideLogs returns the parts of the share for logs. It takes the share instead of the budget, because simulations choose
// shares that no budget has.
func DivideLogs(share int64) Logs {
	unit := max(toInt(share/40), 1)
	return Logs{
		Cached:      6 * unit,
		Replaceable: 10 * unit,
		Trailing:    2 * unit,
		Capture:     8 * unit,
		Pending:     4 * unit,
		Waiting:     4 * unit,
		Buffer:      unit,
	}
}
