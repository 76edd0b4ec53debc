package realfiles

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	production "github.com/understudy-kv/understudy/actors/disk"
)

// A change is one modification of a data directory.
type change struct {
	kind changeKind
	path string // relative to the data directory
	to   string // the new path of a rename
	at   int    // the offset of a write or a truncation
	data []byte
}

type changeKind int

const (
	makes changeKind = iota // creates a directory
	creates
	writes
	cuts
	syncs
	renames
	removes
	syncsNames // syncs a directory
)

// String prints the change in a line.
func (c change) String() string {
	kinds := []string{"mkdir", "create", "write", "cut", "sync", "rename", "remove", "sync names of"}
	return strings.TrimSpace(fmt.Sprintf("%s %s %s at %d, %d bytes", kinds[c.kind], c.path, c.to, c.at, len(c.data)))
}

// A recorder wraps the operating system's file system, and reports each change in order. It records syncs without
// performing them, because only the model needs to know what is durable.
type recorder struct {
	production.OS
	root string

	mu   sync.Mutex
	seen func(change)
}

// note calls do, and reports the change c if it succeeds.
func (r *recorder) note(c change, do func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := do(); err != nil {
		return err
	}
	r.tell(c)
	return nil
}

// tell reports the completed change c. The caller holds the lock.
func (r *recorder) tell(c change) {
	c.path = r.relative(c.path)
	if c.to != "" {
		c.to = r.relative(c.to)
	}
	r.seen(c)
}

func (r *recorder) relative(path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, r.root), "/")
}

func done() error { return nil }

// Create implements [production.Volume].
func (r *recorder) Create(path string) (out production.File, err error) {
	err = r.note(change{kind: creates, path: path}, func() error {
		out, err = r.OS.Create(path)
		return err
	})
	return &recordedOutput{File: out, recorder: r, path: path}, err
}

// Mkdir implements [production.Volume].
func (r *recorder) Mkdir(path string) error {
	return r.note(change{kind: makes, path: path}, func() error { return r.OS.Mkdir(path) })
}

// Rename implements [production.Volume].
func (r *recorder) Rename(from, to string) error {
	return r.note(change{kind: renames, path: from, to: to}, func() error { return r.OS.Rename(from, to) })
}

// RemoveAll implements [production.Volume]. It removes and reports the entries one by one.
func (r *recorder) RemoveAll(path string) error {
	inside, err := os.ReadDir(path)
	if err == nil {
		for _, file := range inside {
			if err := r.RemoveAll(filepath.Join(path, file.Name())); err != nil {
				return err
			}
		}
	}
	if _, err := os.Lstat(path); err != nil {
		return nil // there is nothing to remove
	}
	return r.note(change{kind: removes, path: path}, func() error { return os.Remove(path) })
}

// SyncDirectory implements [production.Volume].
func (r *recorder) SyncDirectory(path string) error {
	return r.note(change{kind: syncsNames, path: path}, done)
}

type recordedOutput struct {
	production.File
	recorder *recorder
	path     string
	size     int
}

func (o *recordedOutput) Write(b []byte) (n int, err error) {
	err = o.recorder.note(change{kind: writes, path: o.path, at: o.size, data: bytes.Clone(b)}, func() error {
		n, err = o.File.Write(b)
		return err
	})
	o.size += n
	return n, err
}

func (o *recordedOutput) Sync() error {
	return o.recorder.note(change{kind: syncs, path: o.path}, done)
}

// OpenSegment implements [production.Volume].
func (r *recorder) OpenSegment(path string) (production.Segment, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, missing := os.Lstat(path)
	s, err := r.OS.OpenSegment(path)
	if err == nil && missing != nil {
		r.tell(change{kind: creates, path: path})
	}
	return &recordedSegment{Segment: s, recorder: r, path: path}, err
}

type recordedSegment struct {
	production.Segment
	recorder *recorder
	path     string
}

func (s *recordedSegment) WriteAt(b []byte, at int64) (n int, err error) {
	err = s.recorder.note(change{kind: writes, path: s.path, at: int(at), data: bytes.Clone(b)}, func() error {
		n, err = s.Segment.WriteAt(b, at)
		return err
	})
	return n, err
}

func (s *recordedSegment) Truncate(size int64) error {
	return s.recorder.note(change{kind: cuts, path: s.path, at: int(size)}, func() error { return s.Segment.Truncate(size) })
}

func (s *recordedSegment) Sync() error {
	return s.recorder.note(change{kind: syncs, path: s.path}, done)
}

func (s *recordedSegment) SyncData() error { return s.Sync() }
