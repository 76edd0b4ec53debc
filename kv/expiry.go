package kv

import (
	"cmp"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
)

// Keys expire by facts of the log:
//
//  1. Each entry has the time of day of its leader. That is its stamp, unless stamps have run ahead.
//  2. The clock of a store is the time of its last entry. A key is absent once the clock is past its expiry.
//  3. The clock goes back only when all such keys have been removed. So no key returns.
//  4. A read that meets a key which has expired by the leader's time, and not by the clock, waits for an entry.
//
// So present and absent are linearizable whatever the clocks of the machines show.

// How many expired keys an entry removes: any entry, and more for each operation, which may have added one; and
// an entry without operations, which a leader appends for this purpose.
const (
	expiredPerEntry      = 64
	expiredPerEmptyEntry = 4096
)

const (
	millisecond = 1_000_000 // in stamps
	maxClock    = math.MaxUint64 / millisecond
	timeField   = 4 // of an encoded command
)

func milliseconds(stamp uint64) int64 { return int64(stamp / millisecond) }

// WithTime returns an encoded command for an entry with that stamp, which is appended at the time of day now.
// It is the same one unless the two differ.
func WithTime(command []byte, stamp, now uint64) []byte {
	if milliseconds(stamp) == milliseconds(now) {
		return command
	}
	return slices.Concat(command, field.AppendFixed64(nil, timeField, max(now, 1)))
}

// Due returns from which time of day on an entry would remove a key, or zero if no key expires. It is 1 if any
// entry would.
func (s *Store) Due() uint64 {
	switch first, _, some := s.firstDeadline(); {
	case !some:
		return 0
	case first.at < s.clock && s.locksStopExpiry() && s.locks.holds([]byte(first.record.key)): // no entry can remove it yet
		return uint64(min(s.clock, maxClock-1)+1) * millisecond
	case first.at < s.clock:
		return 1
	default:
		return uint64(min(first.at, maxClock-1)+1) * millisecond
	}
}

// firstDeadline returns the earliest deadline and its database. The lowest database wins a tie.
func (d *databases) firstDeadline() (first deadline, db uint8, some bool) {
	for i, t := range d.tables[:d.highest+1] {
		if t == nil {
			continue
		}
		if next, ok := t.deadlines.Min(); ok && (!some || next.at < first.at) {
			first, db, some = next, uint8(i), true
		}
	}
	return first, db, some
}

// advanceClock sets the clock by an entry, and removes some of the keys that have expired.
func (s *Store) advanceClock(e *entry) {
	now := milliseconds(cmp.Or(e.time, s.stamp))
	s.clock = max(s.clock, now)
	limit := expiredPerEntry + len(e.Ops)
	if len(e.Ops) == 0 {
		limit = expiredPerEmptyEntry
	}
	for limit > 0 {
		first, db, some := s.firstDeadline()
		if !some || first.at >= s.clock {
			if len(s.locks.overdue) == 0 {
				s.clock = now
			}
			return
		}
		if s.locks.any() && s.locks.holds([]byte(first.record.key)) {
			if s.locksStopExpiry() {
				return
			}
			s.suspendDeadline(db, first)
			continue
		}
		s.use(db)
		done := s.removeDue(first.record, limit)
		s.use(0)
		limit -= done
		s.steps += uint64(done) * stepsPerOperation
	}
}

// A reading is a command that is answered beside the log.
type reading struct {
	active bool
	now    int64 // the time of day, in milliseconds
	early  bool  // it has met a key that has expired by then, and not by the log
}

// expired reports whether the log says that the key of r is absent.
func (k *keyspace) expired(r *record) bool {
	return (r.expires != 0 || r.value.body != nil) && k.passed(r.lastPresent())
}

// passed reports whether the log's time is past a deadline, of which zero means never.
func (k *keyspace) passed(deadline int64) bool {
	if deadline == 0 {
		return false
	}
	if k.clock <= deadline && deadline < k.reading.now {
		k.reading.early = true
	}
	return deadline < k.clock
}

// noteDue has a read of all keys of the selected database meet the one that expires first.
func (k *keyspace) noteDue() {
	if first, some := k.records.deadlines.Min(); some {
		k.passed(first.at)
	}
}
