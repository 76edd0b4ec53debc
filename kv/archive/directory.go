package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// A Directory is the path of an archive. It implements [Files]. Only the owner can read the files that it creates.
type Directory string

func (d Directory) path(name string) string { return filepath.Join(string(d), name) }

// ErrLocked means that another process writes to the archive.
var ErrLocked = errors.New("another process is writing to it")

// lockName is the empty file that a follower locks.
const lockName = ".lock"

// Lock creates the directory if it is missing, and makes this process its only writer until unlock is called.
func (d Directory) Lock() (unlock func(), err error) {
	if err := d.create(Directory.sync); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(d.path(lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		f.Close()
		return nil, ErrLocked
	case err != nil:
		f.Close()
		return nil, fmt.Errorf("its file system cannot lock files: %w", err)
	}
	return func() { f.Close() }, nil
}

// create makes the directory and its missing parents, and syncs the parent of each. Otherwise a power failure could take
// the whole archive.
func (d Directory) create(sync func(Directory) error) error {
	var parents []Directory
	for path := filepath.Clean(string(d)); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, Directory(filepath.Dir(path)))
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := sync(parent); err != nil && !errors.Is(err, fs.ErrPermission) { // a parent may be writable but not readable
			return err
		}
	}
	return nil
}

// List implements [Files].
func (d Directory) List() ([]FileInfo, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	var list []FileInfo
	for _, e := range entries {
		file := FileInfo{Name: e.Name()}
		if info, err := e.Info(); err == nil { // otherwise a follower has just renamed or removed it
			file.Bytes = info.Size()
		}
		list = append(list, file)
	}
	return list, nil
}

// Open implements [Files].
func (d Directory) Open(name string) (Reader, int64, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// Append implements [Files].
func (d Directory) Append(name string, bytes int64) (Writer, error) {
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(bytes), f.Sync(), d.sync()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Rename implements [Files].
func (d Directory) Rename(from, to string) error {
	if err := os.Rename(d.path(from), d.path(to)); err != nil {
		return err
	}
	return d.sync()
}

// Remove implements [Files].
func (d Directory) Remove(name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d Directory) sync() error {
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
