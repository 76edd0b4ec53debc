package raft

import (
	"slices"
	"sort"
)

// EntryOverhead is the number of bytes that each entry counts toward size limits in addition to its data, so that empty
// entries are limited too.
const EntryOverhead = 32

// size returns the number of bytes that e counts toward size limits.
func (e Entry) size() int { return e.Len() + EntryOverhead }

// sizeOf returns the total size of entries.
func sizeOf(entries []Entry) (n int) {
	for _, e := range entries {
		n += e.size()
	}
	return n
}

// A position identifies an entry. Index and Stamp grow along a log, and Term never decreases.
type position struct {
	Index Index
	Term  Term
	Stamp Stamp
}

func (e Entry) position() position    { return position{e.Index, e.Term, e.Stamp} }
func (s Snapshot) position() position { return position{s.Index, s.Term, s.Stamp} }

// A log holds consecutive entries in memory. Earlier entries were committed and compacted, and only the position of the
// last of them, the base, is kept. A new log has the zero base, before index 1. Slices that the log has returned change
// only by [Replica.Release], because overwriting entries allocates a new array.
type log struct {
	base    position
	entries []Entry
	bytes   int // the size of the entries

	// These fields describe the long entries: see release.go.
	longEntryBytes           int
	longBytes, releasedBytes int
	releasedTo               Index
}

// first returns the index that follows the base, which is the index of the first entry if there is one.
func (l *log) first() Index { return l.base.Index + 1 }

// last returns the index of the last entry, or the base's index if the log is empty.
func (l *log) last() Index { return l.base.Index + Index(len(l.entries)) }

// at returns the entry at index i, which must be in the log.
func (l *log) at(i Index) Entry { return l.entries[i-l.first()] }

// position returns the position of entry i, or the zero position if i is before the base or after the last entry.
func (l *log) position(i Index) position {
	switch {
	case i == l.base.Index:
		return l.base
	case i < l.base.Index || i > l.last():
		return position{}
	}
	return l.at(i).position()
}

// term returns the term of the entry at i, or zero if it is not known.
func (l *log) term(i Index) Term { return l.position(i).Term }

// stamp returns the stamp of the entry at i, or zero if it is not known.
func (l *log) stamp(i Index) Stamp { return l.position(i).Stamp }

// matches reports whether this log agrees with the current leader's entry at index i, which has the given term. If so,
// the logs are equal up to i (§5.3). Compacted entries always match, because they are committed and every leader has
// them. Index zero has term zero.
func (l *log) matches(i Index, term Term) bool {
	return i < l.base.Index || (i <= l.last() && l.term(i) == term)
}

// findConflictByTerm returns the last index, at most i, whose entry has a term of at most term. That is the last index
// at which this log could agree with a log that has that term at i, so probing skips whole terms (§5.3). If the index
// would be before the base, the result is some index before the base.
func (l *log) findConflictByTerm(i Index, term Term) Index {
	i = min(i, l.last())
	if i < l.base.Index || l.base.Term > term {
		return min(i, max(l.base.Index, 1)-1)
	}
	n := sort.Search(int(i-l.base.Index), func(n int) bool { return l.entries[n].Term > term })
	return l.base.Index + Index(n)
}

// extends reports whether e is a valid successor of the entry at e.Index-1.
func (l *log) extends(e Entry) bool {
	if e.Index < l.first() || e.Index > l.last()+1 {
		return false
	}
	before := l.position(e.Index - 1)
	return e.Term >= before.Term && e.Stamp > before.Stamp
}

// append adds an entry after the last one.
func (l *log) append(e Entry) {
	assert(e.Index == l.last()+1 && l.extends(e), "log ends with %+v; appending %+v",
		l.position(l.last()), e.position())
	l.entries = append(l.entries, e)
	l.bytes += e.size()
	l.count(e, 1)
}

// truncate removes the entries at index from and later.
func (l *log) truncate(from Index) {
	assert(from >= l.first() && from <= l.last(), "log holds %v; truncating from %d",
		[2]Index{l.first(), l.last()}, from)
	n := from - l.first()
	l.forget(l.entries[n:])
	l.releasedTo = min(l.releasedTo, from-1)
	l.bytes -= sizeOf(l.entries[n:])
	l.entries = l.entries[:n:n] // clipped: the next append moves to a new array
}

// compact removes the entries up to index to, but keeps as many of the last of them as fit in trailing bytes. It copies
// the remaining entries to a new array, so that the removed ones can be garbage collected.
func (l *log) compact(to Index, trailing int) {
	assert(to <= l.last(), "log ends with %d; compacting up to %d", l.last(), to)
	to = l.baseAfterCompaction(to, trailing)
	if to <= l.base.Index {
		return
	}
	l.forget(l.slice(l.first(), to))
	base := l.at(to).position()
	l.entries = slices.Clone(l.entries[base.Index-l.base.Index:])
	l.base, l.bytes = base, sizeOf(l.entries)
}

// baseAfterCompaction returns the last index that [log.compact] would remove.
func (l *log) baseAfterCompaction(to Index, trailing int) Index {
	for to > l.base.Index && l.at(to).size() <= trailing {
		trailing -= l.at(to).size()
		to--
	}
	return to
}

// reset removes all entries and sets the base.
func (l *log) reset(base position) { *l = log{base: base, longEntryBytes: l.longEntryBytes} }

// slice returns the entries from first to last, inclusive.
func (l *log) slice(first, last Index) []Entry {
	assert(first >= l.first(), "log begins with %d; wanted from %d", l.first(), first)
	from, to := first-l.first(), last+1-l.first()
	return l.entries[from:to:to]
}

// sizeBetween returns the total size of the entries in the range (after, last].
func (l *log) sizeBetween(after, last Index) int { return sizeOf(l.slice(after+1, last)) }

// batch returns the consecutive entries starting at first that fit in bytes and in one message, and their size. It
// returns at least one entry if there is one.
func (l *log) batch(first Index, bytes int) (entries []Entry, size int) {
	last := first - 1
	for last < l.last() && last-first+1 < maxMessageEntries {
		s := l.at(last + 1).size()
		if last >= first && size+s > bytes {
			break
		}
		last, size = last+1, size+s
	}
	return l.slice(first, last), size
}

// limit returns the highest index, at most last, such that the entries from first up to it fit in bytes. The result is
// at least first. If bytes is zero, there is no limit.
func (l *log) limit(first, last Index, bytes int) Index {
	if bytes == 0 {
		return last
	}
	i := first
	for bytes -= l.at(i).size(); i < last; i++ {
		if bytes -= l.at(i + 1).size(); bytes < 0 {
			break
		}
	}
	return i
}

// append adds an entry to the log. A configuration entry takes effect immediately.
func (r *Replica) append(e Entry) {
	r.log.append(e)
	if e.Kind == Membership {
		c, err := DecodeConfiguration(e.Data)
		assert(err == nil, "entry %v holds a configuration: %v", e.Index, err)
		r.members.append(e.Index, c)
	}
}

// truncate removes the entries at index from and later, and reverts their configurations.
func (r *Replica) truncate(from Index) {
	r.note(entriesTruncated)
	r.noteIf(r.members.lastChange() >= from, configurationTruncated)
	r.log.truncate(from)
	r.members.truncate(from)
}

// commitTo raises the commit index.
func (r *Replica) commitTo(i Index) {
	assert(i >= r.commit, "committed up to %d; the commit index goes to %d", r.commit, i)
	assert(i <= r.log.last(), "log ends with %d; the commit index goes to %d", r.log.last(), i)
	r.commit = i
}
