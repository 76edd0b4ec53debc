package budget

import (
	"sort"
)

// Work are the parts of [Shares.Work], in bytes. The comments give their MiB at the smallest budget.
type Work struct {
	Full    int // 42: the full allowance of a request. A replica holds such a command or reply twice.
	First   int // 1.3: the first allowance, which needs no grant
	Queue   int // 21: each queue of waiting commands or long replies
	Backup  int // 42: the partition that a backup on the node is replaying
	Backlog int // 42: the entries that leaders keep for followers that are catching up
}

// DivideWork returns the parts of the share for work.
func DivideWork(total int64) Work {
	shares := Divide(total)
	return Work{
		Full:    toInt(shares.CommandBytes()),
		First:   toInt(shares.FirstBytes()),
		Queue:   toInt(shares.QueueBytes()),
		Backup:  toInt(shares.Work / 2),
		Backlog: toInt(shares.Work / 2),
	}
}

// CommandBytes returns the size of the largest command, and of the largest reply, that the shares can hold.
// A replica holds such a command or reply twice.
func (s Shares) CommandBytes() int64 { return s.Work / 2 }

// FirstBytes returns how much memory a command may use without waiting for its turn. All partitions can use that at once.
func (s Shares) FirstBytes() int64 { return s.CommandBytes() / 32 }

// QueueBytes returns the limit of each queue of waiting commands or long replies.
func (s Shares) QueueBytes() int64 { return s.Work / 4 }

// ForCommand returns the smallest supported budget whose [Shares.CommandBytes] is at least bytes. It rounds up to a multiple of
// 64 MiB, because an error message suggests it to an operator.
func ForCommand(bytes int64) int64 {
	const unit, mostUnits = 64 * mib, 1 << 24
	holds := func(n int) bool { return Divide(MinBytes+int64(n)*unit).CommandBytes() >= bytes }
	return MinBytes + int64(sort.Search(mostUnits, holds))*unit
}
