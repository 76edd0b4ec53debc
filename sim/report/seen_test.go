package report

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A violation is attached to the right row even if two events have the same time, if entries are applied without an
// event of their own, or if it comes from a disk, which has no rows.
func TestViolationRows(t *testing.T) {
	r := NewRecorder()
	for _, e := range []sim.Event{
		{Seq: 1, At: 5, Kind: sim.Received, Node: 2, From: here, To: there, Message: beat(1)},
		{Seq: 2, At: 5, Kind: sim.Sent, Node: 1, From: here, To: there, Message: beat(2), Packet: 1, Copies: 1},
		{Seq: 2, At: 5, Kind: sim.Shown, Node: 1, Message: applied(7)},
		{Seq: 2, At: 5, Kind: sim.Shown, Node: 1, Message: applied(8)},
		{Seq: 3, At: 5, Kind: sim.SyncAsked, Node: 1, From: here, Log: "journal-1", Mark: 1},
		{Seq: 4, At: 9, Kind: sim.SyncDone, Node: 1, To: here, Log: "journal-1", Mark: 1},
	} {
		r.Observe(&e)
	}
	for _, one := range []struct {
		rule  string
		event uint64
		at    time.Duration
		text  string
		row   int
	}{
		{check.OneVote, 1, 5, "", 1},
		{check.DurablePromise, 2, 5, "acknowledged index 7", 2},
		{check.StateMachineSafety, 2, 5, "applied at index 7 an entry", 3},
		{check.ExactlyOnce, 2, 5, "ran at index 3 and again at 8", 4},
		{check.LogMatching, 3, 9, "saved index 7", 5},
		{check.SilenceEnds, 4, 70, "it does not ask to be elected", none},
		{check.Convergence, 3, 5, "differ", none},
		{check.OneVote, 0, 5, "", none},
	} {
		v := check.Violation{Check: one.rule, Event: one.event, At: one.at, Text: one.text}
		if got := r.seen(v); got != one.row {
			t.Errorf("%s %q was seen in row %d, want %d", v.Check, v.Text, got, one.row)
		}
	}
}

func applied(i raft.Index) cluster.Applied {
	return cluster.Applied{Group: raft.GroupID(1), Entry: raft.Entry{Index: i}}
}
