package realfiles

import (
	"errors"
	"syscall"

	production "github.com/understudy-kv/understudy/actors/disk"
)

// A faultyVolume is a recorder whose disk fails when it is told to. Each order is for one
// failure; those that have not happened are forgotten when the next one is given.
type faultyVolume struct {
	recorder
	failIn   int // which change of a name or a file from now on fails; 0: none
	sync     bool
	shorten  bool                 // whether a batch is written in part
	keep     int                  // how many bytes of it then are
	cause    syscall.Errno        // of the write that fails
	failures int                  // that happened
	lost     map[string]bool      // the files of which a sync failed: no later one proves anything
	segments []production.Segment // all that were opened, to give their files back
}

// failNow counts down to the failure of a change.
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

// syncOf syncs a file, unless that is to fail. After a failure a sync succeeds and
// proves nothing.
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
		n, _ := o.File.Write(b[:len(b)/2]) // the rest finds no room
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
	short  bool // a batch was written in part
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

// WriteAt writes a batch, or a part of one. A log that writes on after that is told that all is
// well, and has lost its bytes.
func (s *faultySegment) WriteAt(b []byte, at int64) (int, error) {
	if s.short {
		return len(b), nil
	}
	if !s.volume.shorten {
		return s.Segment.WriteAt(b, at)
	}
	s.volume.shorten, s.short = false, true
	s.volume.failures++
	n, err := s.Segment.WriteAt(b[:min(s.volume.keep, len(b))], at)
	return n, errors.Join(s.volume.cause, err)
}
