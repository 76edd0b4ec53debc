package disk

import (
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

const (
	// The volume is measured every measureInterval, and after every measureBytes of writes.
	measureInterval = 100 * time.Millisecond
	measureBytes    = 64 << 10
	// drawBytes is the minimum amount that is released from the reserve at a time. It is small, because another process
	// that is filling the volume takes whatever is left over.
	drawBytes = 32 << 10
	// A refill waits until refillPause has passed since the last release, takes at most refillBytes, and
	// leaves leftBytes free.
	refillPause = time.Second
	refillBytes = 16 << 20
	leftBytes   = 1 << 20
)

// A reserve measures the volume of a data directory, and holds space on it in placeholder files. It truncates these
// files when a write fails for lack of space. It is safe for concurrent use.
type reserve struct {
	dir        string
	allocate   allocator
	wanted     atomic.Pointer[actors.Reserve]
	measured   atomic.Pointer[actors.Space]
	unmeasured atomic.Int64 // bytes written since the last measurement
	blocked    atomic.Int32 // number of logs that are waiting for space
	freeing    freeQueue

	start, stop sync.Once
	stopped     chan struct{}
	running     sync.WaitGroup

	mu      sync.Mutex // never taken by an actor
	files   heldFiles
	drawn   time.Time // when space was last released for a write, or a refill failed
	refused bool      // a refill failed although the volume reports free space, as under a quota
}

func openReserve(dir string) *reserve {
	r := &reserve{dir: dir, allocate: allocate, stopped: make(chan struct{}), files: findHeldFiles(dir)}
	r.wanted.Store(&actors.Reserve{})
	r.measure()
	if r.nearlyFull() { // until its size is set, the reserve keeps all space that startup frees
		r.wanted.Store(&actors.Reserve{Bytes: math.MaxInt64})
	}
	return r
}

// close fails all writes that are waiting for space. The placeholder files remain.
func (r *reserve) close() {
	r.start.Do(func() {})
	r.stop.Do(func() { close(r.stopped) })
	r.running.Wait()
}

func (r *reserve) space() actors.Space {
	s := *r.measured.Load()
	s.Blocked = r.blocked.Load() > 0
	return s
}

// nearlyFull reports whether the volume is known to have no space for writes that are optional.
func (r *reserve) nearlyFull() bool {
	s := r.measured.Load()
	return s.Capacity > 0 && s.Free <= leftBytes
}

// want sets the size of the reserve. The first call starts the goroutine that maintains it.
func (r *reserve) want(w actors.Reserve) {
	r.wanted.Store(&w)
	r.start.Do(func() { r.running.Go(r.maintain) })
}

func (r *reserve) maintain() {
	ticker := time.NewTicker(measureInterval)
	defer ticker.Stop()
	for {
		r.resize()
		select {
		case <-ticker.C:
		case <-r.stopped:
			return
		}
	}
}

// wrote measures the volume if enough was written since the last measurement.
func (r *reserve) wrote(bytes int) {
	if r.unmeasured.Add(int64(bytes)) >= measureBytes {
		r.measure()
	}
}

func (r *reserve) measure() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.measureLocked()
}

func (r *reserve) measureLocked() {
	r.unmeasured.Store(0)
	u := usageOf(r.dir)
	s := actors.Space{Capacity: u.capacity, Free: u.free, Reserved: r.files.held()}
	if r.refused || u.noInodes {
		s.Free = 0
	}
	r.measured.Store(&s)
}

// resize brings the reserve closer to the size that is wanted, and measures the volume.
func (r *reserve) resize() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files.main.count() // ZFS counts blocks a few seconds after they were written
	missing := r.wanted.Load().Bytes - r.files.main.length
	if missing <= 0 {
		r.refused = false
	} else if time.Since(r.drawn) >= refillPause {
		r.refill(missing)
	}
	r.releaseSurplus()
	r.measureLocked()
}

// refill grows the reserve by up to missing bytes. A failure delays the next refill by refillPause.
func (r *reserve) refill(missing int64) {
	more := min(missing, refillBytes, usageOf(r.dir).free-leftBytes)
	if more <= 0 {
		return
	}
	err := r.files.main.grow(more, r.allocate)
	r.refused = noSpace(err)
	if err != nil {
		r.drawn = time.Now()
	}
}

// releaseSurplus shrinks the reserve to the wanted size.
func (r *reserve) releaseSurplus() {
	r.files.release(r.files.expected() - r.wanted.Load().Bytes)
}

// recycle moves the obsolete files at or below path into the reserve, for as long as the reserve is short of more than
// the free space could supply. Deleting them would give their space to whichever process is filling the volume. A file
// that cannot be moved is left for the caller to remove.
func (r *reserve) recycle(v Volume, path string) error {
	if !r.needsRecycling() {
		return nil
	}
	for _, file := range recyclable(path) {
		recycled := filepath.Join(r.dir, recycledName())
		if !r.needsRecycling() || v.Rename(file, recycled) != nil {
			break
		}
		// Otherwise a crash could bring the file back under its old name, but shortened.
		if err := v.SyncDirectory(filepath.Dir(file)); err != nil {
			return err
		}
		r.mu.Lock()
		r.files.add(recycled)
		r.releaseSurplus()
		r.measureLocked()
		r.mu.Unlock()
	}
	return nil
}

func (r *reserve) needsRecycling() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	missing := r.wanted.Load().Bytes - r.files.expected()
	return missing > 0 && missing > usageOf(r.dir).free-leftBytes
}

// draw releases space for a write of the given size, but leaves at least keep bytes in the reserve. It reports whether
// it released any.
func (r *reserve) draw(bytes int, keep int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.measureLocked()
	if u := usageOf(r.dir); u.lacksOnlyInodes() && u.free > int64(bytes) {
		return false
	}
	r.drawn = time.Now()
	return r.files.release(min(int64(bytes)+drawBytes, r.files.expected()-keep))
}

// spend runs a write of the given size. While the write fails for lack of space and the reserve holds more than keep
// bytes, it releases space and retries.
func (r *reserve) spend(bytes int, keep int64, write func() error) error {
	err := write()
	for noSpace(err) && r.draw(bytes, keep) {
		err = write()
	}
	r.wrote(bytes)
	return err
}

// spendAll is like spend, but may use the whole reserve. As a last resort it frees the lock file's block, which holds
// only the process ID and is enough to replace a small file.
func (r *reserve) spendAll(bytes int, write func() error) error {
	err := r.spend(bytes, 0, write)
	if noSpace(err) && os.Truncate(filepath.Join(r.dir, lockFile), 0) == nil {
		err = write()
	}
	return err
}

// await is like spendAll, but waits for space when the reserve is exhausted. To the waiting actor this looks like a
// slow disk, which is safe, whereas an error would halt the node.
func (r *reserve) await(bytes int, write func() error) error {
	err := r.spendAll(bytes, write)
	if !noSpace(err) {
		return err
	}
	r.blocked.Add(1)
	defer r.blocked.Add(-1)
	slog.Error("the reserve is used up, so the node waits for free space. "+remedy(r.dir, err)+"; no restart is needed", "error", err)
	for pause := retryPause; noSpace(err); pause = min(2*pause, refillPause/2) {
		select {
		case <-time.After(pause):
			err = r.spend(bytes, 0, write)
		case <-r.stopped:
			return err
		}
	}
	return err
}

// A spaceUse determines what a write does when there is no free space.
type spaceUse int

const (
	forStart spaceUse = iota // uses the reserve, then fails
	forLogs                  // uses the reserve, then waits
	forFiles                 // uses the part of the reserve that is not kept for logs, then fails
)

// A reservedVolume is a volume whose writes fall back on a reserve. It never retries a sync, because the state of a
// file is unknown after a failed sync.
type reservedVolume struct {
	Volume
	reserve *reserve
	use     spaceUse
}

// retry runs a write of the given size, which grows a file to fileBytes. The write must be safe to repeat.
func (v reservedVolume) retry(bytes int, fileBytes int64, write func() error) error {
	switch v.use {
	case forLogs:
		return v.reserve.await(bytes, write)
	case forFiles:
		return v.reserve.spend(bytes, v.reserve.wanted.Load().KeptFrom(fileBytes), write)
	}
	return v.reserve.spendAll(bytes, write)
}

// withSpace runs a write that bypasses v, with the same fallback on the reserve that v's own writes have.
func withSpace(v Volume, bytes int, write func() error) error {
	if r, ok := v.(reservedVolume); ok {
		return r.retry(bytes, 0, write)
	}
	return write()
}

// withoutReserve returns the underlying volume of v, on which a write fails when no space is free.
func withoutReserve(v Volume) Volume {
	if r, ok := v.(reservedVolume); ok {
		return r.Volume
	}
	return v
}

// nearlyFull reports whether v is known to have no space for writes that are optional.
func nearlyFull(v Volume) bool {
	r, ok := v.(reservedVolume)
	return ok && r.reserve.nearlyFull()
}

// Create implements [Volume].
func (v reservedVolume) Create(path string) (File, error) {
	f := &reservedFile{volume: v}
	err := v.retry(0, 0, func() (err error) {
		f.File, err = v.Volume.Create(path)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Mkdir implements [Volume].
func (v reservedVolume) Mkdir(path string) error {
	return v.retry(0, 0, func() error { return v.Volume.Mkdir(path) })
}

// Rename implements [Volume].
func (v reservedVolume) Rename(from, to string) error {
	return v.retry(0, 0, func() error { return v.Volume.Rename(from, to) })
}

// RemoveAll implements [Volume].
func (v reservedVolume) RemoveAll(path string) error {
	defer v.reserve.measure()
	if err := v.reserve.recycle(v.Volume, path); err != nil {
		return err
	}
	if v.Volume == (OS{}) && v.use != forStart && !v.reserve.nearlyFull() {
		v.reserve.freeing.remove(v.reserve.dir, path)
	}
	return v.retry(0, 0, func() error { return v.Volume.RemoveAll(path) })
}

// OpenSegment implements [Volume].
func (v reservedVolume) OpenSegment(path string) (s Segment, err error) {
	err = v.retry(0, 0, func() (err error) {
		s, err = v.Volume.OpenSegment(path)
		return err
	})
	return s, err
}

type reservedFile struct {
	File
	volume reservedVolume
	size   int64
}

// Write retries when the volume is full, and resumes after the bytes that were already written.
func (f *reservedFile) Write(b []byte) (written int, err error) {
	err = f.volume.retry(len(b), f.size+int64(len(b)), func() error {
		n, err := f.File.Write(b[written:])
		written += n
		return err
	})
	f.size += int64(written)
	return written, err
}
