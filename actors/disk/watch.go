package disk

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// tailInterval is how often the watch checks that the segments being written still exist.
	tailInterval = 200 * time.Millisecond
	// fullCheckInterval is how often the watch checks all other files, and tests an idle disk with a write.
	fullCheckInterval = 2 * time.Second
	// stallTimeout is how long one round of the watch may take before the disk counts as stalled.
	stallTimeout = 2 * time.Second
)

// ErrDeleted is wrapped by the failure of a data directory whose logs were deleted, moved or replaced while they were open.
var ErrDeleted = errors.New("was deleted, moved or replaced while the node was running")

// An inventory lists the files that a data directory needs for the next start. Any goroutine may use it.
type inventory struct {
	mu    sync.Mutex
	files map[string]bool
	// tails are the open segments that receive writes, keyed by their log's directory.
	tails map[string]*tail
}

type tail struct {
	path string
	info os.FileInfo // nil if the file was already gone
}

func newInventory() *inventory {
	return &inventory{files: map[string]bool{}, tails: map[string]*tail{}}
}

func (v *inventory) add(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.files[path] = true
}

// forget must be called before a file is removed.
func (v *inventory) forget(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.files, path)
}

// addLog adds the files of the log in dir, whose last segment begins with the frame first.
func (v *inventory) addLog(dir string, first uint64) {
	t := &tail{path: filepath.Join(dir, segmentName(first))}
	t.info, _ = os.Stat(t.path)      // on error, the watch retries and reports it
	segments, _ := listSegments(dir) // likewise
	v.mu.Lock()
	defer v.mu.Unlock()
	v.tails[dir], v.files[filepath.Join(dir, floorFile)] = t, true
	for _, s := range segments {
		v.files[s.path] = true
	}
}

// forgetLog must be called before the log in dir is closed.
func (v *inventory) forgetLog(dir string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.tails, dir)
	maps.DeleteFunc(v.files, func(path string, _ bool) bool { return filepath.Dir(path) == dir })
}

func isGone(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}

// lostTail returns the path of an open segment that was deleted or replaced, or "" if there is none.
func (v *inventory) lostTail() string {
	v.mu.Lock()
	tails := maps.Clone(v.tails)
	v.mu.Unlock()
	for dir, t := range tails { // any order: any lost segment will do
		info, err := os.Stat(t.path)
		replaced := err == nil && t.info != nil && !os.SameFile(info, t.info)
		v.mu.Lock()
		current := v.tails[dir] == t
		v.mu.Unlock()
		if current && (replaced || isGone(err)) {
			return t.path
		}
	}
	return ""
}

// missingFile returns the path of a listed file that no longer exists, or "" if there is none.
func (v *inventory) missingFile() string {
	v.mu.Lock()
	paths := slices.Sorted(maps.Keys(v.files))
	v.mu.Unlock()
	for _, path := range paths {
		if _, err := os.Stat(path); !isGone(err) {
			continue
		}
		v.mu.Lock()
		needed := v.files[path]
		v.mu.Unlock()
		if needed {
			return path
		}
	}
	return ""
}

// A watch finds the faults of a data directory that its writes do not reveal: deleted files, which remain writable while
// they are open, and a disk that has stalled while there is nothing to write.
type watch struct {
	stopped chan struct{}
	running sync.WaitGroup
	began   atomic.Pointer[time.Time] // start of the running round, or nil
	deleted atomic.Bool
	missing atomic.Pointer[string]
}

// Watch checks the data directory until the store is closed. It calls failed, once, if further writes would not be
// durable. [Store.Close] waits for that call. Watch must be called at most once.
func (s *Store) Watch(failed func(error)) {
	s.watch.running.Go(func() {
		ticker := time.NewTicker(tailInterval)
		defer ticker.Stop()
		for round := time.Duration(1); ; round++ {
			select {
			case <-ticker.C:
			case <-s.watch.stopped:
				return
			}
			if err := s.check(round%(fullCheckInterval/tailInterval) == 0); err != nil {
				failed(err)
				return
			}
		}
	})
}

// check is one round of the watch.
func (s *Store) check(isFullCheck bool) error {
	d := s.directory
	s.watch.began.Store(new(time.Now()))
	defer s.watch.began.Store(nil)
	if path := d.inventory.lostTail(); path != "" {
		s.watch.deleted.Store(true)
		return fmt.Errorf("%s %w, so further writes would not be durable. Put the directory back if it was moved or unmounted; "+
			"otherwise replace the node, or restore a backup", path, ErrDeleted)
	}
	if !isFullCheck {
		return nil
	}
	s.watch.missing.Store(new(d.inventory.missingFile()))
	if d.busy.Swap(false) || d.reserve.nearlyFull() {
		return nil
	}
	return d.testWrite()
}

// testWrite writes the content of the lock file again, and syncs it.
func (d *Directory) testWrite() error {
	_, err := d.lock.WriteAt(signature(), 0)
	if err == nil {
		err = datasync(d.lock.File)
	}
	if noSpace(err) {
		return nil
	}
	return err
}

// Stalled reports whether the watch has been waiting for the disk for seconds.
func (s *Store) Stalled() bool {
	began := s.watch.began.Load()
	return began != nil && time.Since(*began) >= stallTimeout
}

// Deleted reports whether the watch has failed with [ErrDeleted].
func (s *Store) Deleted() bool { return s.watch.deleted.Load() }

// MissingFile returns the path of a deleted file that the next start would need, or "" if there is none. The node can
// continue without the file, and its data is still in memory.
func (s *Store) MissingFile() string {
	if path := s.watch.missing.Load(); path != nil {
		return *path
	}
	return ""
}
