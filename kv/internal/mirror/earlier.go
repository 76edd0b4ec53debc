package mirror

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// A session that reads a new value is ahead of the copies of all other partitions, and cannot read them until they are closed up to
// that value. So a key keeps its earlier state until they are, and sessions read that state meanwhile.

// maxEarlierTime is how long a new value may be hidden for the sake of a partition that does not respond.
const maxEarlierTime = 100 * time.Millisecond

// A recentState is a state that has an earlier state.
type recentState struct {
	*state
	key       string
	arrivedAt time.Duration
}

// keepEarlier links s to the state that it is about to replace. The copy has skipped any values in between, so that state holds
// only as far as the leader has said.
func (c *Copy) keepEarlier(p *part, key string, s *state, unchangedUntil uint64, now time.Duration) {
	old := c.keys[key]
	if old == nil {
		old = &state{content: follow.Absent, since: p.absentSince}
	} else if int(old.partition) != p.number { // the key was removed before it moved, which its former partition has yet to report
		return
	}
	old.until = p.closed
	if old.deadline == 0 { // the log's clock can remove a key without changing it
		old.until = max(old.until, unchangedUntil)
	}
	s.earlier = old
	c.recent = append(c.recent, recentState{s, key, now})
}

// trimEarlier drops the earlier states that sessions no longer need, or that have hidden a value for too long.
func (c *Copy) trimEarlier(now time.Duration) {
	closed := uint64(math.MaxUint64)
	for _, p := range c.followed {
		closed = min(closed, c.parts[p].closed)
	}
	n := 0
	for n < len(c.recent) && (c.recent[n].since <= closed || now >= c.recent[n].arrivedAt+maxEarlierTime) {
		n++
	}
	c.dropEarlier(n)
}

// forgetEarlier makes sessions read the newest state of every key.
func (c *Copy) forgetEarlier() { c.dropEarlier(len(c.recent)) }

// dropEarlier ends the first n recent states. A removed key then leaves the copy.
func (c *Copy) dropEarlier(n int) {
	for _, r := range c.recent[:n] {
		r.earlier = nil
		if r.content == follow.Absent && c.keys[r.key] == r.state {
			c.release(r.key, r.state)
			delete(c.keys, r.key)
			c.noteAbsence(c.parts[r.partition], r.since)
		}
	}
	c.recent = slices.Delete(c.recent, 0, n)
}
