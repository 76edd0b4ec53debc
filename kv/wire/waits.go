package wire

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/waits"
)

// CommandWaits describes how long commands take on a node, and what they wait for. The counts begin when the process starts.
type CommandWaits struct {
	// At is the uptime at which the node took these figures.
	At time.Duration
	// Reads and Writes are zero if the node exports no metrics.
	Reads, Writes Latency
	// Total is the sum over the node's front end, router, coordinator and replicas.
	Total waits.Tallies
	// Lasting holds the last few seconds of each reason for which commands keep waiting. Its counts include the waits that
	// had begun before these seconds. The other tallies are zero.
	Lasting waits.Tallies
}

// A Latency is the number of commands that were timed, and the sum of their durations.
type Latency struct {
	Count uint64
	Time  time.Duration
}

// appendTo appends the encoding of w, which is empty if w is nil.
func (w *CommandWaits) appendTo(b []byte) []byte {
	if w == nil {
		return b
	}
	b = field.AppendNumber(b, 1, uint64(w.At))
	b = field.AppendNumber(b, 2, w.Reads.Count)
	b = field.AppendNumber(b, 3, uint64(w.Reads.Time))
	b = field.AppendNumber(b, 4, w.Writes.Count)
	b = field.AppendNumber(b, 5, uint64(w.Writes.Time))
	b = w.Total.AppendFields(b, 6)
	return w.Lasting.AppendFields(b, 7)
}

// readCommandWaits returns nil if the encoding holds nothing that this release knows.
func readCommandWaits(outer *field.Reader) *CommandWaits {
	var w CommandWaits
	d := field.NewReader(outer.Bytes())
	duration := func() time.Duration { return time.Duration(min(d.Uint(), math.MaxInt64)) }
	for d.Next() {
		switch d.Number {
		case 1:
			w.At = duration()
		case 2:
			w.Reads.Count = d.Uint()
		case 3:
			w.Reads.Time = duration()
		case 4:
			w.Writes.Count = d.Uint()
		case 5:
			w.Writes.Time = duration()
		case 6:
			d.Check(w.Total.DecodeField(d.Bytes()) == nil)
		case 7:
			d.Check(w.Lasting.DecodeField(d.Bytes()) == nil)
		}
	}
	outer.Check(!d.Failed())
	if w == (CommandWaits{}) {
		return nil
	}
	return &w
}
