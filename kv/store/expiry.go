package store

import (
	"cmp"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/raft/field"
)

// Expiry depends only on the log:
//
//  1. Each entry has its leader's wall-clock time. That is its stamp, unless stamps have run ahead.
//  2. The clock of a store is the time of its last entry. A key is absent once the clock is past its expiry.
//  3. The clock goes back only when all such keys have been removed. So no key returns.
//  4. A read that meets a key which has expired by the leader's time, and not by the clock, waits for an entry.
//
// So the presence of a key is linearizable, whatever the machines' clocks show.

// These constants limit how many expired keys an entry removes, because other commands wait meanwhile. Every entry removes up to
// expiredPerEntry keys, plus about as many as its operations may add. An entry without operations, which a leader appends for
// this purpose, removes up to expiredPerEmptyEntry.
const (
	expiredPerEntry, expiredPerEmptyEntry = 8, 256
	// expiredPerScript is a guess for an operation whose writes are unknown.
	expiredPerScript = 64

	// The higher limits apply below [PacingLevel], and once a key has been expired for hurryAfter milliseconds.
	hurriedPerEntry, hurriedPerEmptyEntry = 64, 4096
	hurryAfter                            = 60_000
)

const (
	millisecond = 1_000_000 // in stamps
	maxClock    = math.MaxUint64 / millisecond
	timeField   = 4 // the field of an encoded command that holds its time
)

func milliseconds(stamp uint64) int64 { return int64(stamp / millisecond) }

// WithTime returns the encoded command for an entry with the given stamp that is appended at wall-clock time now. It
// returns the command unchanged if both times fall in the same millisecond.
func WithTime(command []byte, stamp, now uint64) []byte {
	if milliseconds(stamp) == milliseconds(now) {
		return command
	}
	return slices.Concat(command, field.AppendFixed64(nil, timeField, max(now, 1)))
}

// Due returns the wall-clock time from which an entry would remove a key or a draft, or zero if nothing expires. It returns 1 if
// any entry would remove a key.
func (s *Store) Due() uint64 {
	keyDue, draftDue := s.keyDue(), s.drafts.due()
	if keyDue == 0 || draftDue == 0 {
		return max(keyDue, draftDue)
	}
	return min(keyDue, draftDue)
}

func (s *Store) keyDue() uint64 {
	switch first, _, some := s.firstDeadline(); {
	case !some:
		return 0
	case first.At < s.clock && s.locksStopExpiry() && s.locks.holds([]byte(first.Record.Key)): // no entry can remove it yet
		return uint64(min(s.clock, maxClock-1)+1) * millisecond
	case first.At < s.clock:
		return 1
	default:
		return uint64(min(first.At, maxClock-1)+1) * millisecond
	}
}

// firstDeadline returns the earliest deadline and its database. The lowest database wins a tie.
func (d *databases) firstDeadline() (first table.Deadline, db uint8, some bool) {
	for i, t := range d.tables[:d.highest+1] {
		if t == nil {
			continue
		}
		if next, ok := t.FirstDeadline(); ok && (!some || next.At < first.At) {
			first, db, some = next, uint8(i), true
		}
	}
	return first, db, some
}

// expiryLimit returns how many expired keys an entry may remove, if the first has been expired for overdue milliseconds.
func (s *Store) expiryLimit(e *entry, overdue int64) int {
	perEntry, perEmptyEntry := expiredPerEntry, expiredPerEmptyEntry
	if s.level < PacingLevel || overdue > int64(s.scale.Count(hurryAfter)) {
		perEntry, perEmptyEntry = hurriedPerEntry, hurriedPerEmptyEntry
	}
	if len(e.Ops) == 0 {
		return s.scale.Count(perEmptyEntry)
	}
	limit := s.scale.Count(perEntry) + len(e.Ops)
	if s.level >= PacingLevel && overdue > 0 {
		limit += min(s.scale.Count(furtherDeadlines(e.Ops)), s.scale.Count(hurriedPerEmptyEntry))
	}
	return limit
}

// furtherDeadlines estimates how many removals of keys some operations may cause later, beyond one for each.
func furtherDeadlines(ops []Op) (n int) {
	for i := range ops {
		switch o := &ops[i]; {
		case o.Kind == Do:
			const fixedArgs = 5 // as in HEXPIRE key seconds FIELDS count
			n += keysPerField * max(len(o.Args)-fixedArgs, 0)
		case o.IsScript() || o.Keyless():
			n += expiredPerScript
		}
	}
	return n
}

// advanceClock sets the clock from an entry's time, and removes some of the keys that have expired.
func (s *Store) advanceClock(e *entry) {
	now := milliseconds(cmp.Or(e.time, s.stamp))
	s.clock = max(s.clock, now)
	for limit, visited := s.expiryLimit(e, 0), 0; limit > 0; {
		first, db, some := s.firstDeadline()
		if !some || first.At >= s.clock {
			if len(s.locks.overdue) == 0 {
				s.clock = now
				s.rescheduleSweeps(limit)
			}
			return
		}
		if s.locks.any() && s.locks.holds([]byte(first.Record.Key)) {
			if s.locksStopExpiry() {
				return
			}
			s.suspendDeadline(db, first)
			continue
		}
		// A locked key must not decide the limit, because a replica that has loaded a snapshot meets it again.
		if visited == 0 {
			limit = s.expiryLimit(e, s.clock-first.At)
		}
		s.use(db)
		if visited%table.PrefetchKeys == 0 {
			s.records.PrefetchDue(s.clock)
		}
		done := s.removeDue(first.Record, limit)
		s.use(0)
		limit -= done
		visited++
		s.steps += uint64(done) * stepsPerOperation
	}
}

// A reading is the state of a read that does not go through the log.
type reading struct {
	active bool
	now    int64 // the wall-clock time, in milliseconds
	early  bool  // it has met a key that has expired by the wall clock, but not yet by the log's clock
}

// expired reports whether the log says that the key of r is absent.
func (k *keyspace) expired(r *table.Record) bool {
	return (r.Expires != 0 || !r.Value.IsShort()) && k.passed(r.LastPresent())
}

// passed reports whether the log's time is past a deadline. Zero means never.
func (k *keyspace) passed(deadline int64) bool {
	if deadline == 0 {
		return false
	}
	if k.clock <= deadline && deadline < k.reading.now {
		k.reading.early = true
	}
	return deadline < k.clock
}

// noteDue applies the expiry check to the selected database's earliest deadline, for a read that depends on all keys.
func (k *keyspace) noteDue() {
	if first, some := k.records.FirstDeadline(); some {
		k.passed(first.At)
	}
}
