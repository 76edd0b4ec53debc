package migrate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/kv/backup"
)

// partialPrefix begins the name of a file that is being written. The writing process holds a lock on the file, which
// distinguishes it from a file that a killed process has left.
const partialPrefix = ".understudy-backup-"

// abandonedAfter applies on file systems without locks. There, a partial file is removed after this time without a
// write.
const abandonedAfter = 24 * time.Hour

// createPartial returns a new partial file in dir, which only its owner can read. It first removes the abandoned ones.
func createPartial(dir string) (*os.File, error) {
	removeAbandoned(dir)
	for {
		f, err := os.CreateTemp(dir, partialPrefix+"*")
		if err != nil {
			return nil, err
		}
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX) // without locks, abandonedAfter protects the file
		if _, err := os.Lstat(f.Name()); !errors.Is(err, os.ErrNotExist) {
			return f, nil
		}
		f.Close() // another backup has removed it before it was locked
	}
}

// removeAbandoned removes the partial files that no process is writing. A failure must not prevent the backup.
func removeAbandoned(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), partialPrefix) && e.Type().IsRegular() {
			path := filepath.Join(dir, e.Name())
			_ = backup.Retire(path, func() error { return removeUnlessInUse(path) })
		}
	}
}

func removeUnlessInUse(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	recent := time.Since(info.ModTime()) < abandonedAfter
	if errors.Is(err, syscall.EWOULDBLOCK) || (err != nil && recent) {
		return err
	}
	return os.Remove(path)
}

// replaceWith makes a partial file durable, gives it a name in the same directory, and closes it.
func replaceWith(partial *os.File, path string) error {
	if err := partial.Sync(); err != nil {
		return err
	}
	if err := os.Rename(partial.Name(), path); err != nil {
		return err
	}
	if err := partial.Close(); err != nil { // closing releases the lock, so it comes after the rename
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// replaceFile atomically writes a file that only its owner can read.
func replaceFile(name string, content []byte) error {
	path, _, err := followLinks(name)
	if err != nil {
		return err
	}
	partial, err := createPartial(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name())
	defer partial.Close()
	if _, err := partial.Write(content); err != nil {
		return err
	}
	return replaceWith(partial, path)
}
