package store

import (
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// The budget of a [ShortRead]. It is small, because the store does nothing else meanwhile, and because a read that
// exceeds it is done twice.
const (
	// MaxShortBytes limits the values and the Redis replies of a short read together.
	MaxShortBytes = 16 << 10
	// MaxShortOps limits its operations.
	MaxShortOps = 128
	shortSteps  = redis.MaxSteps >> 10
	// combinedBudgets is how many budgets of bytes and steps a [ShortRead.Combined] has.
	combinedBudgets = 4
)

// A ShortRead is a read by a caller in the same process, for which nothing is encoded. It is meant to be reused, since
// it keeps the memory of its results.
type ShortRead struct {
	Ops []Op
	// Combined says that the operations are those of several reads, which have a larger budget together.
	Combined bool
	// MasterEpoch, unless zero, makes a store decline the read until it has fenced all earlier masters.
	MasterEpoch uint64
	// Assumes, unless zero, is as in a [Command], and allows operations about a whole database.
	Assumes uint64
	// Results are valid until the next use, also while the store changes. Their bytes must not be changed.
	Results []Result
	replies reply.Writer
}

// ReadShort is [Store.ReadAt] for a short read. It also reports false if the operations exceed the budget, lack a
// key or a layout, run a script, are invalid or misplaced, or meet a lock or a bug. ReadAt gives the answer in those cases.
func (s *Store) ReadShort(r *ShortRead, now uint64) (ok bool) {
	s.mustBeWhole()
	c := Command{Ops: r.Ops, Assumes: r.Assumes}
	if len(c.Ops) == 0 || len(c.Ops) > MaxShortOps || c.Ops[0].Kind == Begin || !s.valid(&c) {
		return false // a write is invalid, since it has no session
	}
	for i := range c.Ops {
		o := &c.Ops[i]
		readsDatabase := r.Assumes != 0 && o.Kind.is(shortRead)
		if (o.Keyless() && !readsDatabase) || o.IsScript() {
			return false
		}
	}
	if s.lacksMasterEpoch(r.MasterEpoch) {
		return false
	}
	s.beginRead(now)
	if s.meetsLock(&c) || s.isMisplaced(&c) {
		s.endRead()
		return false
	}
	s.results, r.Results = r.Results, s.results
	s.replies.Buf, r.replies.Buf = r.replies.Buf[:0], s.replies.Buf
	budgets := 1
	if r.Combined {
		budgets = combinedBudgets
	}
	restartKeys := s.scans.restartKeys
	s.runWithin(&c, budgets*s.scale.Count(shortSteps), budgets*s.scale.Bytes(MaxShortBytes))
	s.scans.restartKeys = restartKeys                             // the caller repeats the page of a restarted scan as an ordinary read, which counts the restart
	ok = s.endRead() && (r.Assumes == 0 || s.env.ReplyBytes >= 0) // a scan does not stop at that budget
	s.results, r.Results = r.Results, s.results
	s.replies.Buf, r.replies.Buf = r.replies.Buf, s.replies.Buf
	for i := range r.Results {
		if code := r.Results[i].Code; code == TooLarge || code == OnlyRanges || code == Internal {
			return false
		}
	}
	if ok {
		s.countCalls(c.Ops)
	}
	return ok
}
