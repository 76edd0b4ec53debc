// Package waits names the reasons for which a request can wait in a node, and counts and times these waits.
//
// Each of the three layers that a command passes keeps a [Meter]: the Redis front end, the router and the replica. The
// metrics, the status page and the notes of the status command all take their reasons from this package, so a new reason
// needs only its row here, and a call of [Meter.Begin] and [Meter.End].
//
// A request can be a batch of commands. A blocking command's wait for data is not counted. The measured latency of a command
// excludes its waits in the front end before it was received.
package waits

import "time"

// A Tally describes the waits for one reason.
type Tally struct {
	// Waiting is the number of requests that wait now.
	Waiting int
	// Waits is the number of waits that have begun.
	Waits uint64
	// Time is the sum of their durations, including the waits that have not ended.
	Time time.Duration
	// Busy is the time during which at least one request was waiting.
	Busy time.Duration
}

// Mean returns the average duration of the waits, or zero if there were none.
func (t Tally) Mean() time.Duration {
	if t.Waits == 0 {
		return 0
	}
	return time.Duration(uint64(t.Time) / t.Waits)
}

// Tallies holds a tally for each [Reason].
type Tallies [Reasons]Tally

// Add adds the tallies of another meter.
func (t *Tallies) Add(other *Tallies) {
	for r, o := range other {
		t[r].Waiting += o.Waiting
		t[r].Waits += o.Waits
		t[r].Time += o.Time
		t[r].Busy += o.Busy
	}
}

// A Meter counts and times waits. Its times come from a monotonic clock of the caller. The zero value is ready to use. It is
// not safe for concurrent use.
type Meter struct {
	tallies Tallies
	until   [Reasons]time.Duration // the moment up to which each tally's times are summed
}

// Begin records that a request begins to wait.
func (m *Meter) Begin(r Reason, now time.Duration) {
	t := m.advance(r, now)
	t.Waiting++
	t.Waits++
}

// End records that a request waits no longer, for whatever cause.
func (m *Meter) End(r Reason, now time.Duration) {
	t := m.advance(r, now)
	if t.Waiting == 0 {
		panic("waits: a wait for " + r.String() + " ends although none has begun")
	}
	t.Waiting--
}

// Set records how many requests wait now. It replaces [Meter.End] for a caller that can count them. An increase counts as new
// waits.
func (m *Meter) Set(r Reason, waiting int, now time.Duration) {
	if waiting == m.tallies[r].Waiting {
		return
	}
	t := m.advance(r, now)
	t.Waits += uint64(max(waiting-t.Waiting, 0))
	t.Waiting = waiting
}

// Read returns the tallies at a moment.
func (m *Meter) Read(now time.Duration) Tallies {
	for r := range Reasons {
		m.advance(r, now)
	}
	return m.tallies
}

// advance adds the time since the last change to a tally, and returns the tally.
func (m *Meter) advance(r Reason, now time.Duration) *Tally {
	t, elapsed := &m.tallies[r], max(now-m.until[r], 0)
	if t.Waiting > 0 {
		t.Time += time.Duration(t.Waiting) * elapsed
		t.Busy += elapsed
	}
	m.until[r] += elapsed
	return t
}
