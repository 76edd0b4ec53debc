package disk

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// FailSync makes the next sync that completes fail.
func (d *Disk) FailSync() { d.failSync++ }

// ClearFaults cancels the requested failures that have not happened yet.
func (d *Disk) ClearFaults() { d.failSync, d.failAdd, d.failFile, d.failRead = 0, 0, 0, 0 }

// Failed reports whether a log has failed since the node's last start. The node may not have seen the error yet.
func (d *Disk) Failed() bool {
	return slices.ContainsFunc(d.names, func(n string) bool {
		err := d.logs[n].err
		return err != nil && !errors.Is(err, actors.ErrCorrupt)
	})
}

// FailAppend makes the next append fail. The following sync reports the error.
func (d *Disk) FailAppend() { d.failAdd++ }

// FailFile makes the next write or seal of a file fail.
func (d *Disk) FailFile() { d.failFile++ }

// FailRead makes the next read of a piece fail once. The piece itself is not damaged.
func (d *Disk) FailRead() { d.failRead++ }

// Limit makes appends and writes fail if they would grow the disk's content beyond the given size. Zero lifts the
// limit. [Disk.Used] returns the current size.
func (d *Disk) Limit(bytes int64) { d.capacity = bytes }

// Used returns how many bytes the logs and files take.
func (d *Disk) Used() int64 { return d.used }

// Slow makes all running and future operations take factor times as long. It returns the function that lifts the fault.
func (d *Disk) Slow(factor int) (lift func()) {
	if factor < 1 {
		panic("disk: the slowdown factor must be at least 1")
	}
	d.slow *= factor
	return once(func() { d.slow /= factor })
}

// Steady removes the rare long latencies of future operations. It returns the function that restores them.
func (d *Disk) Steady() (lift func()) {
	d.steady++
	return once(func() { d.steady-- })
}

// Stick prevents all operations from completing. It returns the function that lifts the fault.
func (d *Disk) Stick() (lift func()) {
	d.stuck++
	return once(func() {
		d.stuck--
		if d.stuck > 0 {
			return
		}
		held := d.held
		d.held = nil
		for _, f := range held {
			f()
		}
	})
}

// Exhaust prevents files from being opened or created, and returns the function that lifts the fault. Creating a file
// fails, as on a real disk. Any other operation that opens a file waits. Sealing and removing a file open nothing. The
// fault belongs to the process, so a crash lifts it too.
func (d *Disk) Exhaust() (lift func()) {
	d.exhausted++
	epoch := d.epoch
	return once(func() {
		if epoch != d.epoch {
			return
		}
		d.exhausted--
		if d.exhausted > 0 {
			return
		}
		unopened := d.unopened
		d.unopened = nil
		for _, f := range unopened {
			f()
		}
	})
}

// InForce lists the faults that have not been lifted. The list is empty for a healthy disk.
func (d *Disk) InForce() (faults []string) {
	if d.stuck > 0 {
		faults = append(faults, "stuck")
	}
	if d.exhausted > 0 {
		faults = append(faults, "out of file descriptors")
	}
	if d.slow > 1 {
		faults = append(faults, fmt.Sprintf("%d times slower", d.slow))
	}
	if d.capacity > 0 {
		faults = append(faults, fmt.Sprintf("full at %d bytes", d.capacity))
	}
	if d.volume.foreign > 0 {
		faults = append(faults, "filled by another process")
	}
	if d.failSync+d.failAdd+d.failFile+d.failRead > 0 {
		faults = append(faults, "about to fail")
	}
	return faults
}

func once(f func()) func() {
	done := false
	return func() {
		if !done {
			done = true
			f()
		}
	}
}

// FlipBit flips one bit of a durable record, which the next open detects. It reports whether there is such a record.
// Positions that are out of range wrap around.
func (d *Disk) FlipBit(log string, record, bit int) bool {
	l := d.logs[log]
	if l == nil || l.durable == 0 || !d.backFlipRecord(l, record%l.durable, bit) {
		return false
	}
	r := &l.records[record%l.durable]
	if len(r.data) == 0 {
		r.sum ^= 1 << (bit % 32)
	} else {
		r.data = slices.Clone(r.data) // an actor may hold the old bytes
		r.data[bit/8%len(r.data)] ^= 1 << (bit % 8)
	}
	d.counts.Flips++
	d.damaged(l)
	return true
}

// LoseRecord removes one durable record, which the next open detects. It reports whether there is such a record. A
// position that is out of range wraps around.
func (d *Disk) LoseRecord(log string, record int) bool {
	l := d.logs[log]
	if d.backing != nil || l == nil || l.durable == 0 {
		return false
	}
	r := &l.records[record%l.durable]
	r.number = 0
	d.counts.Losses++
	d.damaged(l)
	return true
}

// Misdirect simulates a misdirected write: one durable record is written at the position of another. Both are then
// missing from their own positions, which the next open detects. It reports whether the log has two records. Positions
// that are out of range wrap around.
func (d *Disk) Misdirect(log string, record, place int) bool {
	l := d.logs[log]
	if d.backing != nil || l == nil || l.durable < 2 {
		return false
	}
	record, place = record%l.durable, place%l.durable
	if place == record {
		place = (record + 1) % l.durable
	}
	d.used += l.records[record].size() - l.records[place].size()
	l.records[place] = l.records[record]
	l.records[record].number = 0
	d.counts.Misdirections++
	d.damaged(l)
	return true
}

// LoseLog removes all durable records from a log and leaves only its name, which the next open detects. It reports
// whether there were any records.
func (d *Disk) LoseLog(log string) bool {
	l := d.logs[log]
	if d.backing != nil || l == nil || l.durable == 0 {
		return false
	}
	for i := range l.records[:l.durable] {
		l.records[i].number = 0
	}
	d.counts.LostLogs++
	d.damaged(l)
	return true
}

// FlipPiece flips one bit of a sealed file, which a read of that piece detects. It reports whether there is such a
// file. Positions that are out of range wrap around.
func (d *Disk) FlipPiece(file string, piece, bit int) bool {
	f := d.sealed[file]
	if f == nil || (d.backing != nil && d.ahead(file)) {
		return false
	}
	piece %= len(f.pieces)
	p := &f.pieces[piece]
	d.backFlip(file, f.start(piece)+bit/8%len(p.data), bit)
	p.data = slices.Clone(p.data) // an actor may hold the old bytes
	p.data[bit/8%len(p.data)] ^= 1 << (bit % 8)
	d.counts.Files.Flips++
	return true
}

// LoseFile deletes a sealed file, and reports whether there is such a file.
func (d *Disk) LoseFile(file string) bool {
	if d.backing != nil || d.sealed[file] == nil {
		return false
	}
	d.drop(d.sealed, file)
	d.counts.Files.Losses++
	return true
}

// Wipe empties the disk, as if it had been replaced. The node must be down.
func (d *Disk) Wipe() {
	for _, name := range d.names {
		d.damaged(d.logs[name])
	}
	clear(d.logs)
	clear(d.unsealed)
	clear(d.sealed)
	d.names, d.used = nil, 0
	d.counts.Wipes++
	if d.backing != nil {
		if err := d.backing.Wipe(); err != nil {
			d.backingDiffers("cannot use an empty disk: %v", err)
		}
	}
}

func (d *Disk) damaged(l *log) {
	l.damaged = true
	if o := d.config.Observer; o != nil {
		o.Damaged(l.name)
	}
}
