package mirror

import (
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// A Value is what a read has found at a key.
type Value struct {
	Text  string
	Found bool
}

// A Reader describes the session that reads.
type Reader struct {
	// Position is the highest stamp that the session has written or read.
	Position uint64
	// Fresh demands every write that was acknowledged before FreshUntil.
	Fresh      bool
	FreshUntil time.Duration
	// Now returns the time, on the clock of [Answer.AskedAt]. It is called only for a key with a deadline.
	Now func() time.Duration
	// Lagging, unless nil, is called with each partition that makes a read [Behind], perhaps several times.
	Lagging func(partition int)
}

// An Outcome says whether the copy has answered a read.
type Outcome uint8

const (
	// Answered means that the values are those of the store at the returned stamp.
	Answered Outcome = iota
	// Behind means that the read needs newer pages, which are closed up to the returned stamp.
	Behind
	// Uncovered means that only a replica can answer, because a key is not a short string or may have expired, or the copy is busy.
	Uncovered
)

// Read reads keys with the copy's prefix at one stamp, and returns the session's next position. It chooses the lowest stamp at
// which it knows all keys, so that the session can keep reading the other partitions. If the copy does not answer, that position
// keeps a replica from answering with an older value than a watcher has taken.
func (c *Copy) Read(r *Reader, keys []string, values []Value) (stamp uint64, outcome Outcome) {
	if c.IsBusy() {
		return max(r.Position, c.Newest()), Uncovered
	}
	stamp = r.Position
	for {
		tried := stamp
		outcome = Answered
		for i, key := range keys {
			s, p := c.stateAt(key, stamp, r.Fresh)
			isKnown := s != nil || c.isCurrent(p)
			switch {
			case s != nil:
				stamp, values[i] = max(stamp, s.since), Value{s.text, s.content == follow.String}
			case isKnown:
				stamp, values[i] = max(stamp, p.absentSince), Value{}
			default: // another partition may have reported the key
				stamp = max(stamp, c.newest)
			}
			if s != nil && (s.content > follow.String || p.mayHaveExpired(s, r)) {
				outcome = Uncovered
			}
			isClosed := stamp <= p.closed || (s != nil && s.until != 0)
			if !isKnown || !isClosed || (r.Fresh && p.askedAt < r.FreshUntil) {
				outcome = max(outcome, Behind)
				if r.Lagging != nil {
					r.Lagging(p.number)
				}
			}
		}
		if stamp == tried || len(keys) == 1 { // otherwise the first keys may differ at the higher stamp
			return stamp, outcome
		}
	}
}

// stateAt returns the oldest state of a key that does not end before a stamp, and the key's part. The state is nil if the copy
// lacks the key.
func (c *Copy) stateAt(key string, stamp uint64, onlyNewest bool) (*state, *part) {
	s := c.keys[key]
	if s == nil || s.partition == noPartition {
		return nil, c.ownerOf(key)
	}
	p := c.parts[s.partition]
	for !onlyNewest && s.earlier != nil && s.earlier.until >= stamp {
		s = s.earlier
	}
	return s, p
}

// mayHaveExpired reports whether the leader's clock may be past the deadline of a state. It counts from the start of the last read,
// and assumes that the leader's clock runs faster than the client's by as much as leases allow.
func (p *part) mayHaveExpired(s *state, r *Reader) bool {
	if s.deadline == 0 {
		return false
	}
	elapsed := r.Now() - p.askedAt
	return p.time+(elapsed+elapsed/4).Milliseconds()+1 >= s.deadline
}
