package store

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// A step must not see the keys that have expired when it locks them. From [FidelityLevel] on, a step that locks all keys or a
// range removes only as many of them as an entry without operations does. If more are left, it sets [locks.cutoff]. Counts
// and scans then skip the keys that have expired by that time, and a move ends its range before the first of them.

// expireForAll is called when a step locks all keys.
func (s *Store) expireForAll() {
	left := s.scale.Count(expiredPerEmptyEntry)
	for first, db, some := s.firstDue(); some; first, db, some = s.firstDue() {
		if left <= 0 && s.level >= FidelityLevel {
			s.locks.cutoff = s.clock
			return
		}
		left -= s.removeDueIn(db, first.Record)
	}
}

// firstDue is like firstDeadline, but returns only a deadline that has passed.
func (s *Store) firstDue() (first table.Deadline, db uint8, some bool) {
	for i, t := range s.tables[:s.highest+1] {
		if t == nil {
			continue
		}
		next, ok := t.FirstDeadline()
		if ok && next.At < s.clockFor(uint8(i)) && (!some || next.At < first.At) {
			first, db, some = next, uint8(i), true
		}
	}
	return first, db, some
}

// expireForRange is called when a step locks the range of an [ExportRange]. It clears the beginning of the range, so that
// the move always advances.
func (s *Store) expireForRange(o *Op) {
	if s.level < FidelityLevel {
		s.expireForAll()
		return
	}
	s.locks.cutoff = 0
	if first, _, some := s.firstDeadline(); !some || first.At >= s.clock {
		return
	}
	s.redelivery.stepLead = 0 // any record that is due by the cutoff would end the range
	var due []string
	records, _ := s.limitRange(o)
	records = slices.DeleteFunc(records, func(r dbRecord) bool { return !r.IsDue(s.clock) })
	slices.SortStableFunc(records, func(a, b dbRecord) int { return cmp.Compare(a.position, b.position) })
	for _, r := range records {
		due = append(due, r.Key)
	}
	for left := s.scale.Count(expiredPerEmptyEntry); left > 0 && len(due) > 0; due = due[1:] {
		left -= s.removeIfExpired([]byte(due[0]))
	}
	s.locks.cutoff = s.clock
}

// hidesExpired reports whether a round has locked all keys without removing all that had expired.
func (l *locks) hidesExpired() bool { return l.all && l.cutoff != 0 }

// expireNamedKeys removes the keys of a step that have expired by the cutoff.
func (s *Store) expireNamedKeys(ops []Op) {
	defer s.setTime(s.locks.cutoff)()
	for key := range s.keysOf(ops) {
		s.removeIfExpired(key)
	}
}

// hideExpired prepares for a step that runs while [locks.hidesExpired].
func (s *Store) hideExpired(ops []Op) {
	s.clock = max(s.clock, s.locks.cutoff) // the hidden keys must stay absent after the round
	s.expireNamedKeys(ops)
	for key := range s.keysOf(ops) {
		s.locks.add(mix.Bytes(0, key))
	}
}

// isHidden reports whether a round treats a record as removed. That does not apply to what the running step has written,
// because the step's time may be before the cutoff.
func (k *keyspace) isHidden(r *table.Record) bool {
	if !k.locks.hidesExpired() || r.LastPresent() == 0 || r.LastPresent() >= k.locks.cutoff {
		return false
	}
	return r.Version != k.stamp || !k.locks.names([]byte(r.Key))
}

// countHidden returns how many keys of the selected database are hidden, and how many of them have an expiry.
func (k *keyspace) countHidden() (keys, expiring int) {
	if !k.locks.hidesExpired() {
		return 0, 0
	}
	k.records.VisitDue(k.locks.cutoff, func(r *table.Record) {
		k.pace(1)
		if k.isHidden(r) {
			keys++
			expiring += int(min(r.Expires, 1))
		}
	})
	return keys, expiring
}

// ascendUnhidden is [table.Table.Ascend] for the records of the selected database that are not hidden.
func (k *keyspace) ascendUnhidden(from string, visit func(*table.Record) bool) {
	k.records.Ascend(from, func(r *table.Record) bool {
		k.pace(1)
		return k.isHidden(r) || visit(r)
	})
}

// cutoffParts returns the item of the snapshot section for the cutoff, or nil.
func (s *Store) cutoffParts() [][]byte {
	if s.locks.cutoff == 0 {
		return nil
	}
	return [][]byte{binary.AppendUvarint([]byte{cutoffSection}, uint64(s.locks.cutoff))}
}

func (l *Loader) takeCutoff(r *stateReader) {
	cutoff := int64(r.uvarint(maxClock))
	switch s := l.store; {
	case !r.whole():
	case s.level < FidelityLevel || l.section == cutoffSection || cutoff == 0 || !s.locks.any():
		l.fail("the expiry time of its locks is invalid or repeated")
	default:
		s.locks.cutoff = cutoff
	}
}
