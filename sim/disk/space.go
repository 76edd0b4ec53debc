package disk

import "github.com/understudy-kv/understudy/actors"

// A volume is the file system that holds a disk, if the disk has a size. Unlike with [Disk.Limit], a log that runs out
// of space on the volume does not fail. It waits, as [actors.SpaceMeter] specifies.
type volume struct {
	size      int64 // 0 means that the size is unknown, and the volume is never full
	foreign   int64 // bytes that other processes use
	reserve   actors.Reserve
	blocked   []func() // syncs that wait for space
	blockings int
}

// Resize sets the size of the volume. Zero removes the limit.
func (d *Disk) Resize(bytes int64) {
	d.volume.size = bytes
	d.spaceFreed()
}

// Occupy lets another process take all free space except the given number of bytes. It returns the function that
// releases the space.
func (d *Disk) Occupy(left int64) (lift func()) {
	taken := max(d.Space().Free-left, 0)
	d.volume.foreign += taken
	return once(func() {
		d.volume.foreign -= taken
		d.spaceFreed()
	})
}

// Space returns the current state of the volume.
func (d *Disk) Space() actors.Space {
	v := &d.volume
	if v.size == 0 {
		return actors.Space{}
	}
	available := max(d.available(), 0)
	reserved := min(v.reserve.Bytes, available)
	return actors.Space{Capacity: v.size, Free: available - reserved, Reserved: reserved, Blocked: len(v.blocked) > 0}
}

// Blockings returns how often a sync has had to wait for space.
func (d *Disk) Blockings() int { return d.volume.blockings }

// available returns the free space. It is negative while logs hold records for which there is no space yet.
func (d *Disk) available() int64 { return d.volume.size - d.volume.foreign - d.used }

// fits reports whether the volume has space for another piece of f.
func (d *Disk) fits(f *file, bytes int) bool {
	if d.volume.size == 0 {
		return true
	}
	need := int64(bytes) + frameBytes
	return d.available()-need >= d.volume.reserve.KeptFrom(int64(f.start(len(f.pieces)))+need)
}

// withSpace calls f once the volume has space for all appended records.
func (d *Disk) withSpace(f func()) {
	if d.volume.size > 0 && d.available() < 0 {
		d.volume.blocked = append(d.volume.blocked, f)
		d.volume.blockings++
		return
	}
	f()
}

func (d *Disk) spaceFreed() {
	blocked := d.volume.blocked
	d.volume.blocked = nil
	for _, f := range blocked {
		d.withSpace(f)
	}
}

// Space implements [actors.SpaceMeter].
func (h *handle) Space() actors.Space { return h.disk.Space() }

// Reserve implements [actors.SpaceMeter].
func (h *handle) Reserve(r actors.Reserve) { h.disk.volume.reserve = r }
