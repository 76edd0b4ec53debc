package actors

// Space describes the volume that holds a disk's data. The zero value means that its size is unknown.
type Space struct {
	Capacity int64 // size of the whole volume, in bytes
	Free     int64 // bytes available to any process
	Reserved int64 // bytes available only to this disk; not part of Free
	// Blocked reports that the free space and the reserve are exhausted, and that a log is waiting for space.
	Blocked bool
}

// Available returns how many more bytes the disk can write.
func (s Space) Available() int64 { return s.Free + s.Reserved }

// A SpaceMeter is a [Disk] on a volume that can fill up. When no space is free, it writes into its reserve. When that
// is also exhausted, file writes fail, and log syncs block until there is space.
type SpaceMeter interface {
	// Space returns the latest measurement without blocking. It reflects large writes and removals as soon as they
	// complete, and other changes shortly afterward.
	Space() Space
	// Reserve asks the disk to set r aside, as free space permits. The reserve persists across restarts.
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
