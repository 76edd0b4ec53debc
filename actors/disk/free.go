package disk

import (
	"os"
	"path/filepath"
	"sync"
	"time"
)

// A sync waits while the file system frees or discards the blocks of other files, which can take a millisecond for each MiB.
// So a large file loses its name at once, but stays open, and is then shortened in steps.
const (
	freeStepBytes = 1 << 20
	freePause     = 4 * time.Millisecond
	// Steps grow so that all waiting files would be freed within freeTime.
	freeTime = 20 * time.Second
	// Files wait only while the volume has ampleBytes free, in addition to ampleFactor times their size.
	ampleBytes, ampleFactor = 1 << 30, 4
	maxWaitingFiles         = 64
)

// A freeQueue holds removed files until their space is freed. It is safe for concurrent use.
type freeQueue struct {
	mu    sync.Mutex
	files []removedFile // a goroutine runs while there are any
	bytes int64
}

type removedFile struct {
	*os.File
	bytes int64
}

// remove removes a large file, or the large files of a directory. It ignores errors, because the caller removes what is left.
func (q *freeQueue) remove(volume, path string) {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
	case info.IsDir():
		entries, _ := os.ReadDir(path)
		for _, e := range entries {
			q.remove(volume, filepath.Join(path, e.Name()))
		}
	case info.Mode().IsRegular() && info.Size() > freeStepBytes:
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return
		}
		// The removal is synced first, so that a crash cannot leave a truncated file. Another program may be copying the file.
		isGone := os.Remove(path) == nil && IsAbandoned(f) && OS{}.SyncDirectory(filepath.Dir(path)) == nil
		if !isGone || !q.add(volume, removedFile{f, info.Size()}) {
			f.Close()
		}
	}
}

func hasAmpleSpace(volume string, waitingBytes int64) bool {
	return usageOf(volume).free >= ampleBytes+ampleFactor*waitingBytes
}

// add reports false if the file has to be freed at once.
func (q *freeQueue) add(volume string, f removedFile) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.files) == maxWaitingFiles || !hasAmpleSpace(volume, q.bytes+f.bytes) {
		return false
	}
	q.files, q.bytes = append(q.files, f), q.bytes+f.bytes
	if len(q.files) == 1 {
		go q.run(volume)
	}
	return true
}

func (q *freeQueue) run(volume string) {
	for lastStep, more := time.Duration(0), true; more; {
		began := time.Now()
		var f removedFile
		f, more = q.shortenFirst(volume, lastStep)
		_ = f.Truncate(f.bytes) // after an error, closing the file frees it
		_ = f.Sync()            // otherwise the next sync of a log would free several steps at once
		if f.bytes == 0 {
			f.Close()
		}
		time.Sleep(freePause)
		lastStep = time.Since(began)
	}
}

// shortenFirst returns the first file with the size that it should have next, and whether more remains to be freed.
func (q *freeQueue) shortenFirst(volume string, lastStep time.Duration) (f removedFile, more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	step := q.files[0].bytes
	if hasAmpleSpace(volume, q.bytes) && len(q.files) < maxWaitingFiles {
		step = min(step, max(freeStepBytes, int64(float64(q.bytes)*lastStep.Seconds()/freeTime.Seconds())))
	}
	q.files[0].bytes -= step
	q.bytes -= step
	f = q.files[0]
	if f.bytes == 0 {
		q.files = q.files[1:]
	}
	return f, len(q.files) > 0
}
