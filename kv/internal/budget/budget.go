package budget

import (
	"math"
	"sort"
)

const mib = 1 << 20

const (
	// MinBytes is the smallest supported budget. A node with less still runs, but may exceed it.
	MinBytes = 512 * mib
	// largeBytes is the budget from which on the data may use half.
	largeBytes = 4096 * mib
	// assumedBytes stands for the budget of a node that does not know it. It holds every size in docs/reference/limits.md.
	assumedBytes = 64 << 30
)

// Shares are the parts of a budget, in bytes. They add up to Total.
type Shares struct {
	Total int64

	// Data holds the keys and values. It is the default memory limit, and the highest that the budget can hold.
	Data int64
	// Clients holds the Redis connections, their commands and replies, and their subscriptions and tracked keys.
	Clients int64
	// Work holds what replicas and the coordinator need for commands: the pieces and working memory of large commands,
	// blocked and waiting commands, and the replies that are kept for downloads and retries.
	Work int64
	// Logs holds the log entries of all replicas, and the buffers of the journal and of snapshots.
	Logs int64
	// Peers holds the messages to and from other nodes and Go clients, and the feeds.
	Peers int64
	// Garbage is the least headroom of the garbage collector, which also uses whatever the other shares leave free.
	Garbage int64
	// Process holds the program's code, and covers the delay with which the runtime returns memory to the system.
	Process int64
}

// small and large divide the budgets of [MinBytes] and largeBytes. Budgets between them are interpolated, and the others are
// divided in the proportions of the nearer one.
var (
	small = Shares{Data: 205 * mib, Clients: 104 * mib, Work: 84 * mib, Logs: 40 * mib, Peers: 16 * mib, Process: 48 * mib}
	large = Shares{Data: 2048 * mib, Clients: 640 * mib, Work: 512 * mib, Logs: 256 * mib, Peers: 128 * mib, Process: 128 * mib}
)

// Divide returns the shares of a budget. Zero means that the budget is unknown, as for an embedded node.
func Divide(total int64) Shares {
	if total <= 0 {
		total = assumedBytes
	}
	share := func(ofSmall, ofLarge int64) int64 {
		switch {
		case total <= MinBytes:
			return int64(float64(ofSmall) * (float64(total) / MinBytes))
		case total >= largeBytes:
			return int64(float64(ofLarge) * (float64(total) / largeBytes))
		}
		return ofSmall + (ofLarge-ofSmall)/mib*(total-MinBytes)/((largeBytes-MinBytes)/mib)
	}
	s := Shares{
		Total:   total,
		Data:    share(small.Data, large.Data),
		Clients: share(small.Clients, large.Clients),
		Work:    share(small.Work, large.Work),
		Logs:    share(small.Logs, large.Logs),
		Peers:   share(small.Peers, large.Peers),
		Process: share(small.Process, large.Process),
	}
	s.Garbage = total - s.Data - s.Clients - s.Work - s.Logs - s.Peers - s.Process
	return s
}

// RuntimeLimit returns the memory limit for the Go runtime of a process that has these shares.
func (s Shares) RuntimeLimit() int64 { return s.Total - s.Process }

// For returns the smallest supported budget, in whole MiB, whose share for data holds a number of bytes.
func For(dataBytes int64) int64 {
	const mostMiB = 1 << 30
	holds := func(n int) bool { return Divide(MinBytes+int64(n)*mib).Data >= dataBytes }
	return MinBytes + int64(sort.Search(mostMiB, holds))*mib
}

// toInt converts a size, and limits it so that it can be doubled on a 32-bit machine.
func toInt(bytes int64) int { return int(min(bytes, math.MaxInt/2)) }
