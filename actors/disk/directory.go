package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// logsDirectory is the subdirectory of a data directory that holds the logs.
const logsDirectory = "logs"

// A Directory is an open data directory. Its methods block. A [Store] calls them from one goroutine per log and two
// goroutines for files. [Log] and [Files] document which calls may run concurrently.
type Directory struct {
	Files *Files

	volume       Volume
	path         string
	lock         *directoryLock
	releaseFiles func() // closes the directory of the files
	reserve      *reserve
	registry     *registry
	segmentBytes int
	synced       func(time.Duration) // called with the duration of each log sync; may be nil
	inventory    *inventory
	busy         atomic.Bool // a log was synced since the watch's last check
}

// OpenDirectory is like [Open], but uses the given volume. Logs start a new segment after segmentBytes.
func OpenDirectory(v Volume, path string, id Identity, segmentBytes int) (*Directory, error) {
	d, err := openDirectory(v, path, id, segmentBytes)
	return d, explainNoSpace(path, err)
}

func openDirectory(v Volume, path string, id Identity, segmentBytes int) (*Directory, error) {
	if id.Cluster == 0 || id.Node == 0 {
		return nil, fmt.Errorf("data directory %s: cluster ID %d and node ID %d must both be nonzero", path, id.Cluster, id.Node)
	}
	if err := prepare(v, path); err != nil {
		return nil, err
	}
	lock, err := lockDirectory(path)
	if err != nil {
		return nil, err
	}
	restrictModes(path)
	reserve := openReserve(path)
	registry, err := openIdentity(reservedVolume{v, reserve, forStart}, path, id)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	registry.volume = reservedVolume{v, reserve, forLogs}
	files, err := openFiles(reservedVolume{v, reserve, forFiles}, filepath.Join(path, filesDirectory))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("data directory %s: %w", path, err), lock.Close())
	}
	// Files are changed one at a time. A seal or a removal that waited for a file descriptor would hold up every
	// running snapshot, and with it the writes that wait for the snapshot's memory.
	releaseFiles, err := holdDirectory(files.dir)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("data directory %s: %w", path, err), lock.Close())
	}
	files.inventory.add(registry.path)
	return &Directory{
		Files: files, volume: v, path: path, lock: lock, reserve: reserve, registry: registry, segmentBytes: segmentBytes,
		inventory: files.inventory, releaseFiles: releaseFiles,
	}, nil
}

// Logs returns the names of all logs, sorted.
func (d *Directory) Logs() []string { return d.registry.names() }

// Close removes unsealed files and unlocks the directory. The logs must be closed first.
func (d *Directory) Close() error {
	d.reserve.close()
	d.releaseFiles()
	return errors.Join(d.Files.close(), d.lock.Close())
}

// logVolume returns the volume for logs, whose writes fall back on the reserve and then wait for space.
func (d *Directory) logVolume() Volume { return reservedVolume{d.volume, d.reserve, forLogs} }

// prepare creates dir if necessary, and checks that it holds no unrelated files.
func prepare(v Volume, dir string) error {
	if err := makeDirectory(v, dir); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	return checkContent(dir)
}

// checkContent returns an error if a directory has no identity file and is not blank.
func checkContent(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	named := func(name string) bool {
		return slices.ContainsFunc(files, func(f os.DirEntry) bool { return f.Name() == name })
	}
	if named(identityFile) {
		return nil
	}
	if halfReplaced(dir) {
		return fmt.Errorf("data directory %s has an unfinished recovery: run 'understudy recover apply' again", dir)
	}
	ours := []string{lockFile, reserveFile, identityFile + temporary}
	if named(newIdentityFile) {
		ours = append(ours, newIdentityFile, filesDirectory)
	}
	for _, f := range files {
		if name := f.Name(); !slices.Contains(ours, name) && !isRecycled(name) && !OfVolume(name) {
			return fmt.Errorf("data directory %s is not empty but has no file %q, so it is not a node's directory or has lost that file "+
				"(it contains %q). Choose an empty directory", dir, identityFile, name)
		}
	}
	return nil
}

// OfVolume reports whether name is a file that operating systems or tools create at the root of an empty volume. That
// includes all dotfiles, since this package creates none.
func OfVolume(name string) bool {
	switch name {
	case "lost+found", "aquota.user", "aquota.group", "quota.user", "quota.group",
		"@eaDir", "#recycle", "#snapshot", "~snapshot", "$RECYCLE.BIN", "System Volume Information":
		return true
	}
	return strings.HasPrefix(name, ".")
}

// openIdentity checks that the directory is new or belongs to id, and durably increments its incarnation.
func openIdentity(v Volume, dir string, id Identity) (*registry, error) {
	r := &registry{volume: v, path: filepath.Join(dir, identityFile)}
	var err error
	r.label, err = readLabel(r.path)
	if errors.Is(err, os.ErrNotExist) {
		r.label = label{Identity: id, directory: rand.Uint32()}
		err = undoCreation(v, dir)
	}
	if err != nil {
		return nil, err
	}
	if err := r.label.Check(dir, id); err != nil {
		return nil, err
	}
	next := r.label
	next.incarnation++
	if err := r.replace(next); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	if err := removeUnlisted(v, filepath.Join(dir, logsDirectory), r); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	return r, nil
}

// removeUnlisted removes the logs that the identity file does not list. A crash while a log is being created or removed
// leaves such logs.
func removeUnlisted(v Volume, dir string, r *registry) error {
	if err := makeDirectory(v, dir); err != nil {
		return err
	}
	logs, err := os.ReadDir(dir)
	for _, log := range logs {
		if _, listed := r.find(log.Name()); !listed {
			err = errors.Join(err, removeDurably(v, filepath.Join(dir, log.Name())))
		}
	}
	return err
}

const lockFile = "LOCK"

// ErrInUse is wrapped by the error for a directory that another process has locked.
var ErrInUse = errors.New("in use by another process")

// A directoryLock is the open lock file of a directory.
type directoryLock struct{ *os.File }

// Close releases the lock. Closing the file would not, while a child process that is starting has a copy of its descriptor.
func (l *directoryLock) Close() error {
	_ = syscall.Flock(int(l.Fd()), syscall.LOCK_UN) // if this fails, closing the last descriptor releases the lock
	return l.File.Close()
}

// lockDirectory locks the directory until the lock is closed or the process exits.
func lockDirectory(dir string) (*directoryLock, error) {
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, fileMode)
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("data directory %s: %w. Use chown to give the directory to the user that runs the node", dir, err)
	} else if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("data directory %s is %w%s. Stop that process first, or choose another directory", dir, ErrInUse, holder(path))
	} else if err != nil {
		err = fmt.Errorf("data directory %s: lock %s: %w", dir, path, err)
	} else if err = sign(f); noSpace(err) {
		err = nil // the lock works without a process ID in the file
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &directoryLock{f}, nil
}

// CheckUnused returns an error that wraps [ErrInUse] while another process has locked the directory.
func CheckUnused(dir string) error {
	lock, err := lockDirectory(dir)
	if err != nil {
		return explainNoSpace(dir, err)
	}
	return lock.Close()
}

// holder returns the process id in the lock file.
func holder(path string) string {
	b, err := os.ReadFile(path)
	if id := strings.TrimSpace(string(b)); err == nil && id != "" && len(id) < 20 {
		return " (" + id + ")"
	}
	return ""
}

// sign writes this process's ID into the lock file, so that other processes can include it in their error.
func sign(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt(signature(), 0)
	return err
}

func signature() []byte { return fmt.Appendf(nil, "pid %d\n", os.Getpid()) }
