package realfiles

import (
	"errors"
	"os"
	"syscall"

	"github.com/tidwall/wal"

	production "github.com/understudy-kv/understudy/actors/disk"
)

// A faultyVolume is a recorder that injects failures on request. Each request is for one failure, and replaces any
// request that is still pending.
type faultyVolume struct {
	recorder
	failIn   int // the nth change to a directory or a file from now on fails; 0 means none
	sync     bool
	shorten  bool                 // the next batch is written only in part
	keep     int                  // how many bytes of that batch are written
	cause    syscall.Errno        // the error of the failing write
	failures int                  // how many failures have happened
	lost     map[string]bool      // files with a failed sync, for which later syncs guarantee nothing
	segments []production.Segment // all opened segments, so that they can be closed
	wals     []production.WAL     // all opened WALs, so that they can be closed
}

// failNow counts one change, and returns an error if that change must fail.
func (v *faultyVolume) failNow() error {
	if v.failIn == 0 {
		return nil
	}
	v.failIn--
	if v.failIn > 0 {
		return nil
	}
	v.failures++
	return v.cause
}

// Create implements [production.Volume].
func (v *faultyVolume) Create(path string) (production.File, error) {
	if err := v.failNow(); err != nil {
		return nil, err
	}
	out, err := v.recorder.Create(path)
	return &faultyFile{out, v}, err
}

// Rename implements [production.Volume].
func (v *faultyVolume) Rename(from, to string) error {
	if err := v.failNow(); err != nil {
		return err
	}
	return v.recorder.Rename(from, to)
}

// SyncDirectory implements [production.Volume].
func (v *faultyVolume) SyncDirectory(path string) error {
	if err := v.failNow(); err != nil {
		return err
	}
	return v.recorder.SyncDirectory(path)
}

// syncOf syncs a file, unless the sync must fail. After a failure, later syncs succeed but make nothing durable.
func (v *faultyVolume) syncOf(path string, sync func() error) error {
	if v.sync {
		v.sync = false
		v.failures++
		v.lost[path] = true
		return syscall.EIO
	}
	if v.lost[path] {
		return nil
	}
	return sync()
}

type faultyFile struct {
	production.File
	volume *faultyVolume
}

func (o *faultyFile) Write(b []byte) (int, error) {
	if err := o.volume.failNow(); err != nil {
		n, _ := o.File.Write(b[:len(b)/2]) // there is no space for the rest
		return n, err
	}
	return o.File.Write(b)
}

func (o *faultyFile) Sync() error {
	if err := o.volume.failNow(); err != nil {
		return err
	}
	return o.File.Sync()
}

// A faultySegment is a recorded segment on a disk that may fail.
type faultySegment struct {
	production.Segment
	volume *faultyVolume
	path   string
}

// OpenSegment implements [production.Volume].
func (v *faultyVolume) OpenSegment(path string) (production.Segment, error) {
	s, err := v.recorder.OpenSegment(path)
	if err != nil {
		return nil, err
	}
	s = &faultySegment{Segment: s, volume: v, path: path}
	v.segments = append(v.segments, s)
	return s, nil
}

func (s *faultySegment) Sync() error     { return s.volume.syncOf(s.path, s.Segment.Sync) }
func (s *faultySegment) SyncData() error { return s.volume.syncOf(s.path, s.Segment.SyncData) }

// A faultyWAL is a recorded WAL on a disk that may fail.
type faultyWAL struct {
	*recordedWAL
	volume *faultyVolume
	short  bool // a batch was written in part
}

// WrapWAL implements [production.WALWrapper].
func (v *faultyVolume) WrapWAL(w production.WAL, dir string) (production.WAL, error) {
	v.wals = append(v.wals, w)
	recorded, err := v.record(w, dir)
	return &faultyWAL{recordedWAL: recorded, volume: v}, err
}

func (w *faultyWAL) Sync() error { return w.volume.syncOf(w.tail, w.recordedWAL.Sync) }

// WriteBatch writes a batch, or only part of it. If a log keeps using the same WAL after a partial write, its writes
// succeed but their bytes are lost.
func (w *faultyWAL) WriteBatch(b *wal.Batch) error {
	if w.short {
		return nil
	}
	if !w.volume.shorten {
		return w.recordedWAL.WriteBatch(b)
	}
	w.volume.shorten, w.short = false, true
	w.volume.failures++
	return errors.Join(w.volume.cause, w.writePart(*b, w.volume.keep))
}

// writePart writes only the first bytes of a batch to the last segment. It lets the library write the whole batch, and
// then truncates the file.
func (w *faultyWAL) writePart(b wal.Batch, keep int) error {
	before, err := os.ReadFile(w.tail)
	if err != nil {
		return err
	}
	if err := w.WAL.WriteBatch(&b); err != nil {
		return err
	}
	part, next, err := w.written()
	if err == nil && next != "" {
		err = os.Remove(next)
	}
	if err != nil {
		return err
	}
	part = part[:min(keep, len(part))]
	after := stretched(before, max(len(before), w.end+len(part)))
	copy(after[w.end:], part)
	return w.recorder.note(change{kind: writes, path: w.tail, at: w.end, data: part}, func() error {
		return os.WriteFile(w.tail, after, 0o640)
	})
}
