package table

// Preserved estimates the memory that a snapshot keeps alive, because records were changed or deleted before it read them.
type Preserved struct {
	// Own is the size of the old records that share nothing with their successors.
	Own int
	// Shared is the size of the old versions of large values. A change copies only a part of such a value, so this is an
	// upper bound. Copied estimates those parts, apart from the data that the changes have added.
	Shared, Copied int
}

const (
	// sharedChunks is the length from which a string counts as a large value.
	sharedChunks = 4
	// nodeBytes is about how much of a large collection a change copies.
	nodeBytes = 4 << 10
	// leastMovedBytes is the size from which a deleted record is worth an entry in [Snapshot.kept], which frees its value
	// as soon as it has been read.
	leastMovedBytes = 512
)

// Preserved returns what the table's snapshot keeps alive, if it has a snapshot.
func (t *Table) Preserved() Preserved {
	if t.snapshot == nil {
		return Preserved{}
	}
	return t.snapshot.preserved
}

// copiedByChange returns about how much of a large value a change copies, and zero for any other value.
func (v *Value) copiedByChange() int {
	switch {
	case v.body == nil:
		return 0
	case v.body.collection != nil:
		return nodeBytes
	case v.ChunkCount() >= sharedChunks:
		return ChunkBytes
	}
	return 0
}

// count adds the size of an old record, or subtracts it if sign is -1.
func (p *Preserved) count(old *Record, sign int) {
	if old.Value.copiedByChange() > 0 {
		p.Shared += sign * old.MemoryBytes()
	} else {
		p.Own += sign * old.MemoryBytes()
	}
}

// awaits reports whether the snapshot has yet to read the present content of r.
func (s *Snapshot) awaits(r *Record) bool {
	return r.Version <= s.version && r.Key >= s.next && !s.passed
}

// setKept records the original content of r. A change that was undone may have done so before.
func (s *Snapshot) setKept(r *Record, original Record) {
	if _, known := s.kept[r]; !known {
		s.preserved.count(&original, 1)
	}
	s.kept[r] = original
}

// hold takes a deleted record that the frozen index refers to, and lets go of its value as early as possible.
func (s *Snapshot) hold(r *Record) {
	switch {
	case !s.awaits(r):
		r.Value = Value{}
	case r.MemoryBytes() >= leastMovedBytes:
		s.setKept(r, *r)
		r.Version, r.Value = s.version+1, Value{}
	}
	s.preserved.Own += r.MemoryBytes()
}
