package disk

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tidwall/wal"

	"github.com/understudy-kv/understudy/actors"
)

// A Volume is the file system that holds a data directory. This package modifies data only through these methods and
// through the [WAL], so that tests can inject faults. Reads bypass the Volume.
type Volume interface {
	// Create creates or truncates a file.
	Create(path string) (File, error)
	Mkdir(path string) error
	Rename(from, to string) error
	// RemoveAll removes a file, or a directory with its contents. Removing a path that does not exist succeeds.
	RemoveAll(path string) error
	// SyncDirectory makes the entries of a directory durable.
	SyncDirectory(path string) error
	// OpenSegment opens a segment file of a log, creating it if necessary.
	OpenSegment(path string) (Segment, error)
}

// A File is a file that is open for writing.
type File interface {
	io.WriteCloser
	Sync() error
}

// A Segment is the last file of a log. The [WAL] writes the frames to it through a separate handle.
type Segment interface {
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error
	// SyncData is Sync for a file whose size has not changed.
	SyncData() error
	// Uncache advises that the first bytes of the file, which are durable, can be dropped from the page cache.
	Uncache(bytes int64)
}

// A WAL is the part of [wal.Log] that a log uses.
type WAL interface {
	WriteBatch(*wal.Batch) error
	Sync() error
	LastIndex() (uint64, error)
	Close() error
}

// A WALWrapper is a [Volume] that observes the wal library or injects faults into it. This needs a separate hook,
// because the library opens its files itself.
type WALWrapper interface {
	// WrapWAL returns the WAL to use instead of w, which was just opened in dir.
	WrapWAL(w WAL, dir string) (WAL, error)
}

// openWAL opens the wal library's log in dir, with the given segment size.
func openWAL(v Volume, dir string, segmentBytes int) (WAL, error) {
	library, err := wal.Open(dir, &wal.Options{
		NoSync: true, SegmentSize: segmentBytes, SegmentCacheSize: 1, DirPerms: directoryMode, FilePerms: fileMode,
	})
	if err != nil {
		return nil, err
	}
	w := recyclingWAL{Log: library, segmentBytes: segmentBytes}
	if wrapper, ok := withoutReserve(v).(WALWrapper); ok {
		return wrapper.WrapWAL(w, dir)
	}
	return w, nil
}

// OS is the [Volume] that uses the operating system's file system.
type OS struct{}

// Create implements [Volume].
func (OS) Create(path string) (File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileMode)
}

// Mkdir implements [Volume].
func (OS) Mkdir(path string) error { return os.Mkdir(path, directoryMode) }

// Rename implements [Volume].
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// RemoveAll implements [Volume].
func (OS) RemoveAll(path string) error {
	return retryOpen(func() error { return os.RemoveAll(path) }) // RemoveAll needs file descriptors for directories
}

// heldDirectories maps the path of each directory that [holdDirectory] keeps open to its *os.File.
var heldDirectories sync.Map

// holdDirectory keeps a directory open until release is called, so that syncing it never waits for a file descriptor.
func holdDirectory(path string) (release func(), err error) {
	d, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	heldDirectories.Store(path, d)
	return func() {
		heldDirectories.CompareAndDelete(path, d)
		d.Close() // read-only, so the error does not matter
	}, nil
}

// SyncDirectory implements [Volume].
func (OS) SyncDirectory(path string) error {
	if d, isHeld := heldDirectories.Load(path); isHeld {
		return d.(*os.File).Sync()
	}
	d, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		d.Close() // the sync's error is the one to report
		return err
	}
	return d.Close()
}

// OpenSegment implements [Volume].
func (OS) OpenSegment(path string) (Segment, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, fileMode)
	return osFile{f}, err
}

type osFile struct{ *os.File }

func (f osFile) SyncData() error { return datasync(f.File) }

func (f osFile) Uncache(bytes int64) { uncache(f.File, bytes) }

// temporary is the suffix of a file that is still being written.
const temporary = ".tmp"

// replaceFile atomically replaces the content of a file. When it returns nil, the new content is durable, and so are
// all other entries of the directory.
func replaceFile(v Volume, path string, content []byte) error {
	if err := writeFile(v, path+temporary, content); err != nil {
		return err
	}
	if err := v.Rename(path+temporary, path); err != nil {
		return err
	}
	return v.SyncDirectory(filepath.Dir(path))
}

// writeFile writes and syncs a file.
func writeFile(v Volume, path string, content []byte) error {
	var f File
	err := retryOpen(func() (err error) {
		f, err = v.Create(path)
		return err
	})
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// makeDirectory durably creates a directory and its parents. It does nothing if the directory exists.
func makeDirectory(v Volume, path string) error {
	if info, err := os.Stat(path); err == nil {
		if !info.IsDir() {
			return fmt.Errorf("%s is a file, not a directory", path)
		}
		return nil
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := makeDirectory(v, parent); err != nil {
			return err
		}
	}
	if err := v.Mkdir(path); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return v.SyncDirectory(parent)
}

// removeDurably removes a file, or a directory with its contents, and syncs the parent directory.
func removeDurably(v Volume, path string) error {
	if err := v.RemoveAll(path); err != nil {
		return err
	}
	return v.SyncDirectory(filepath.Dir(path))
}

// removeLeftovers removes the temporary files in a directory.
func removeLeftovers(v Volume, dir string) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if strings.HasSuffix(file.Name(), temporary) {
			err = errors.Join(err, v.RemoveAll(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

const (
	retryPause    = time.Millisecond
	retryPauseMax = 100 * time.Millisecond
)

// tooManyOpenFiles reports whether err means that the process or the system has run out of file descriptors. That is a
// temporary condition and not a disk failure.
func tooManyOpenFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// markExhausted wraps [actors.ErrTooManyFiles] or [actors.ErrNoSpace] around an error that reports a lack of file descriptors or
// of space.
func markExhausted(err error) error {
	switch {
	case tooManyOpenFiles(err):
		return fmt.Errorf("%w: %w", actors.ErrTooManyFiles, err)
	case noSpace(err):
		return fmt.Errorf("%w: %w", actors.ErrNoSpace, err)
	}
	return err
}

// retryOpen retries open, which must be safe to repeat, while no file descriptor is available. To the waiting actor
// this looks like a slow disk, which is safe, whereas an error would halt the node. It is not used to create the files
// of [Files], whose writes may fail and must not delay a log.
func retryOpen(open func() error) error {
	err := open()
	if !tooManyOpenFiles(err) {
		return err
	}
	slog.Warn("too many open files; waiting to open a file in the data directory: raise the limit with ulimit -n", "error", err)
	for pause := retryPause; tooManyOpenFiles(err); pause = min(2*pause, retryPauseMax) {
		time.Sleep(pause)
		err = open()
	}
	slog.Info("files in the data directory can be opened again")
	return err
}

// openFile is like [os.OpenFile], but waits if no file descriptor is available.
func openFile(path string, flags int) (f *os.File, err error) {
	err = retryOpen(func() error {
		f, err = os.OpenFile(path, flags, fileMode)
		return err
	})
	return f, err
}
