package table

// A Record is a key with its current value. It keeps its address until the key is deleted, or until [Table.Compact].
//
// The caller sets Version. It changes Value and Expires only through the record's [Table], which keeps the indexes and
// totals, and calls [Table.Preserve] before any change.
type Record struct {
	Key     string
	Version uint64
	Expires int64 // the last millisecond of Unix time in which the key is present; zero if it never expires
	Value   Value
}

// Frozen returns a copy of r that later changes to r do not affect.
func (r *Record) Frozen() Record { return Record{r.Key, r.Version, r.Expires, r.Value.frozen()} }

// Size returns the length of the record's string, or zero if r is nil.
func (r *Record) Size() int {
	if r == nil {
		return 0
	}
	return r.Value.Len()
}

// LastWrite returns the record's version, or zero if r is nil.
func (r *Record) LastWrite() uint64 {
	if r == nil {
		return 0
	}
	return r.Version
}

// Expiry returns when the record expires, or zero if r is nil.
func (r *Record) Expiry() int64 {
	if r == nil {
		return 0
	}
	return r.Expires
}

// Due returns the deadline after which the record or one of its hash fields has to be removed, or zero.
func (r *Record) Due() int64 { return earlier(r.Expires, r.Value.fieldDeadlines().first) }

// IsDue reports whether the record has a [Record.Due] before a time.
func (r *Record) IsDue(now int64) bool { return r.Due() != 0 && r.Due() < now }

// LastPresent returns the last millisecond in which the key is present, or zero if there is no limit. A hash whose fields
// have all expired is absent.
func (r *Record) LastPresent() int64 { return earlier(r.Expires, r.Value.fieldDeadlines().final) }

// earlier returns the earlier of two deadlines. Zero means never.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a | b
	}
	return min(a, b)
}

// The memory sizes of a record, its deadline and the body of its collection.
const recordBytes, deadlineBytes, bodyBytes = 96, 32, 48

// MemoryBytes estimates the memory that the record uses, including its index entries.
func (r *Record) MemoryBytes() int {
	n := recordBytes + len(r.Key) + r.Value.Len()
	if r.Due() != 0 {
		n += deadlineBytes
	}
	if r.Value.IsCollection() {
		n += bodyBytes + r.Value.collectionBytes()
	}
	return n
}

// unstoredBytes returns the part of [Record.MemoryBytes] that [Table.StoredBytes] leaves out.
func (r *Record) unstoredBytes() int {
	const storedRecordBytes = 16
	n := recordBytes - storedRecordBytes
	if r.Due() != 0 {
		n += deadlineBytes
	}
	if r.Value.IsCollection() {
		n += bodyBytes + r.Value.collectionBytes() - r.Value.encodedCollectionBytes()
	}
	return n
}
