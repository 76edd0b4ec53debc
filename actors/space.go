package actors

// Space describes the volume that a disk lies on. The zero value means that its size is unknown.
type Space struct {
	Capacity int64 // of the whole volume, in bytes
	Free     int64 // what any process may still use
	Reserved int64 // what only this disk may still use; not part of Free
	// Blocked says that a log has used up both, and waits for space.
	Blocked bool
}

// Available returns how many more bytes the disk can write.
func (s Space) Available() int64 { return s.Free + s.Reserved }

// A SpaceMeter is a [Disk] on a volume that can fill up. When no space is free, it writes into its
// reserve. When that is used up too, a file fails and a log waits: its sync is answered once there is space.
type SpaceMeter interface {
	// Space returns the latest measurement without waiting. Large writes and removals are reflected
	// when they are answered, and other changes soon after.
	Space() Space
	// Reserve has the disk set r aside, as far and as soon as space is free. A reserve outlasts the process.
	Reserve(r Reserve)
}

// A Reserve is space that other users of the volume cannot take.
type Reserve struct {
	Bytes int64
	// ForLogs is the part of Bytes that is kept for logs and for very small files.
	ForLogs int64
}

// KeptFrom returns how much of r must remain when a file grows to the given size. Very small files are
// exempt, because the snapshot of an emptied partition is what frees space.
func (r Reserve) KeptFrom(fileBytes int64) int64 {
	if fileBytes <= r.ForLogs/64 {
		return 0
	}
	return r.ForLogs
}

// SpaceOf returns the space of a disk that is a [SpaceMeter], and the zero Space for any other.
func SpaceOf(d Disk) Space {
	if m, ok := d.(SpaceMeter); ok {
		return m.Space()
	}
	return Space{}
}
