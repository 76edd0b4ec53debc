package raft

// The data of a long entry may leave memory once the entry is durable. The entry stays in the log and counts with its
// full length, so the algorithm does not change: the replica sends and delivers released entries like any others. The
// caller reads their data from its disk before it passes them on.

// EntryMemoryBytes is about how much memory an entry takes apart from its data, in the log and in the caller's storage.
const EntryMemoryBytes = 160

// Len returns the length of the entry's data, even if that was released.
func (e Entry) Len() int { return len(e.Data) + int(e.releasedBytes) }

// IsReleased reports whether the entry's data is missing: see [Replica.Release].
func (e Entry) IsReleased() bool { return e.releasedBytes > 0 }

// IsLong reports whether the entry may be released, given [Config.LongEntryBytes].
func (e Entry) IsLong(longEntryBytes int) bool {
	return longEntryBytes > 0 && e.Kind == Command && e.Len() >= longEntryBytes
}

// WithoutData returns the released form of the entry.
func (e Entry) WithoutData() Entry {
	e.releasedBytes, e.Data = uint32(e.Len()), nil
	return e
}

// WithData is the inverse of [Entry.WithoutData].
func (e Entry) WithData(data []byte) Entry {
	e.releasedBytes, e.Data = 0, data
	return e
}

// LogMemory describes the memory of a replica's log, in bytes.
type LogMemory struct {
	// Long is the data of the long entries that is still in memory, and Released is the data that is not.
	Long, Released int
	// Fixed is the rest of the log, which only a compaction frees.
	Fixed int
	// Undelivered is the size of a leader's entries that were not returned in Output.Committed yet.
	Undelivered int
}

// LogMemory returns the memory of the log.
func (r *Replica) LogMemory() LogMemory {
	m := LogMemory{Long: r.log.longBytes, Released: r.log.releasedBytes}
	m.Fixed = r.log.bytes - m.Long - m.Released + len(r.log.entries)*(EntryMemoryBytes-EntryOverhead)
	if l, leading := r.role.(*leader); leading {
		m.Undelivered = l.undeliveredBytes
	}
	return m
}

// Release drops the data of long entries, the oldest first, until at most keepBytes of it are left. It stops after the
// entry last, or after the last durable entry. It returns the index up to which all long entries are released.
//
// Release changes the entries in place, so the caller must have copied those from earlier outputs that it still needs.
func (r *Replica) Release(last Index, keepBytes int) Index {
	l := &r.log
	l.releasedTo = max(l.releasedTo, l.base.Index)
	for last = min(last, r.saves.durable, l.last()); l.releasedTo < last && l.longBytes > keepBytes; l.releasedTo++ {
		if e := &l.entries[l.releasedTo-l.base.Index]; e.IsLong(l.longEntryBytes) {
			l.count(*e, -1)
			*e = e.WithoutData()
			l.count(*e, 1)
		}
	}
	return l.releasedTo
}

// Trim removes the entries before the newest snapshot, except for the given number of the newest ones.
func (r *Replica) Trim(keep int) {
	r.compact(r.snapshot.Index-min(Index(keep), r.snapshot.Index), 0)
	r.keepsBacklog = r.keepsBacklog && r.log.base.Index < r.snapshot.Index
}

// count adds e to the sizes of the long entries, or subtracts it if sign is -1.
func (l *log) count(e Entry, sign int) {
	if e.IsLong(l.longEntryBytes) {
		l.longBytes += sign * len(e.Data)
		l.releasedBytes += sign * int(e.releasedBytes)
	}
}

// forget subtracts entries that leave the log from the sizes of the long entries.
func (l *log) forget(entries []Entry) {
	for _, e := range entries {
		l.count(e, -1)
	}
}
