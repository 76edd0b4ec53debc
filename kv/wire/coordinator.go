package wire

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// A CoordinatorStatus describes the work across partitions that a node has coordinated since its process started.
type CoordinatorStatus struct {
	// Rounds counts the committed rounds of two-phase commit, and Calls counts the calls in them. Attempts counts how
	// often a round has sent its steps to the partitions, which is once per round unless a round has to be retried.
	Rounds, Calls, Attempts uint64
	// Blocked counts the calls that were returned to their clients, because a partition was unreachable or no round had
	// taken them in time.
	Blocked uint64
	// Waiting is the number of calls that wait for a round.
	Waiting uint64
	// RoundAge is how long the current round has been running, or zero.
	RoundAge time.Duration
	// Waits counts and times the waits for [waits.Round]. The usual wait for the end of a short round does not count.
	Waits waits.Tallies

	// Layout is the newest committed layout that the coordinator knows, or zero if no key has ever moved.
	Layout ring.Layout
	// KeysPerSecond is the recent rate at which the number of keys that have yet to move is falling, or zero if it is
	// not falling.
	KeysPerSecond uint64
	// Paused says why a change of the partition count makes no progress, or is empty.
	Paused string
	// BusyPercent is the share of the recent time in which a round with calls was running.
	BusyPercent uint64
	// LacksRoomFor is the [ring.Resize.Epoch] of a change that is paused for lack of memory or disk space, or zero.
	LacksRoomFor uint64
	// Report is the encoded list of the prefixes that the keys of recent calls have shared.
	Report string
}

// AppendTo appends the encoding of s to b.
func (s CoordinatorStatus) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, s.Rounds)
	b = field.AppendNumber(b, 2, s.Calls)
	b = field.AppendNumber(b, 3, s.Attempts)
	b = field.AppendNumber(b, 4, s.Blocked)
	b = field.AppendNumber(b, 5, s.Waiting)
	b = field.AppendNumber(b, 6, uint64(s.RoundAge))
	b = field.AppendBytes(b, 7, s.Layout.AppendTo(nil))
	b = field.AppendNumber(b, 8, s.KeysPerSecond)
	b = field.AppendBytes(b, 9, []byte(s.Paused))
	b = field.AppendNumber(b, 10, s.BusyPercent)
	b = field.AppendNumber(b, 12, s.LacksRoomFor)
	b = field.AppendBytes(b, 13, []byte(s.Report))
	return s.Waits.AppendFields(b, 11)
}

func readCoordinator(outer *field.Reader) (s CoordinatorStatus) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			s.Rounds = d.Uint()
		case 2:
			s.Calls = d.Uint()
		case 3:
			s.Attempts = d.Uint()
		case 4:
			s.Blocked = d.Uint()
		case 5:
			s.Waiting = d.Uint()
		case 6:
			s.RoundAge = time.Duration(min(d.Uint(), math.MaxInt64))
		case 7:
			s.Layout = ring.ReadLayout(&d)
		case 8:
			s.KeysPerSecond = d.Uint()
		case 9:
			s.Paused = d.Text(ring.MaxTextBytes)
		case 10:
			s.BusyPercent = d.Uint()
		case 11:
			d.Check(s.Waits.DecodeField(d.Bytes()) == nil)
		case 12:
			s.LacksRoomFor = d.Uint()
		case 13:
			s.Report = d.Text(message.MaxReportBytes)
		}
	}
	outer.Check(!d.Failed())
	return s
}
