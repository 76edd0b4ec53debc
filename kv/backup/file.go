package backup

import (
	"io"
	"os"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
)

// A backup may share its disk with a node, which syncs every write. If the backup flushed or freed hundreds of
// megabytes at once, the node's sync would have to wait for that. So a backup does both in small steps.
const (
	writeStep    = 256 << 10
	freeStep     = 1 << 20
	freeingPause = time.Millisecond
)

// A steadyWriter appends to an empty file, and flushes the data to the disk every writeStep bytes.
type steadyWriter struct {
	file           *os.File
	bytes, flushed int64
}

func (w *steadyWriter) Write(b []byte) (int, error) {
	n, err := w.file.Write(b)
	if w.bytes += int64(n); err == nil && w.bytes-w.flushed >= writeStep {
		err = writeBack(w.file, w.flushed, w.bytes-w.flushed)
		w.flushed = w.bytes
	}
	return n, err
}

// A Scratch is a file without a name, so that not even a killed process leaves it behind.
type Scratch struct{ *os.File }

// NewScratch creates a file in a directory, or in [os.TempDir] if that is empty.
func NewScratch(dir string) (Scratch, error) {
	f, err := os.CreateTemp(dir, ".understudy-spool-*")
	if err != nil {
		return Scratch{}, err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return Scratch{}, err
	}
	return Scratch{f}, nil
}

// Close frees the file's space gradually.
func (s Scratch) Close() error {
	size, err := s.Seek(0, io.SeekEnd)
	for ; err == nil && size > freeStep; time.Sleep(freeingPause) {
		size -= freeStep
		err = s.Truncate(size)
	}
	return s.File.Close()
}

// Retire calls unlink, which removes or replaces an old backup. If that was the file's last name, and nobody else has it
// open, its space is then freed gradually.
func Retire(path string, unlink func() error) error {
	old, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return unlink()
	}
	if err = unlink(); err == nil && disk.IsAbandoned(old) {
		Scratch{old}.Close()
	} else {
		old.Close()
	}
	return err
}
