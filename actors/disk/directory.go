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

const (
	directoryMode = 0o750
	fileMode      = 0o640
)

// logsDirectory is the part of a data directory that holds the logs.
const logsDirectory = "logs"

// A Directory is an open data directory. Its methods block until they are done; a [Store] calls them
// on one goroutine for each log and two for files. [Log] and [Files] say what may run at the same
// time.
type Directory struct {
	Files *Files

	volume       Volume
	path         string
	lock         *directoryLock
	reserve      *reserve
	registry     *registry
	segmentBytes int
	synced       func(time.Duration) // nil for none
	inventory    *inventory
	busy         atomic.Bool // a log was synced since the watch last looked
}

// OpenDirectory opens the data directory of the node id on a volume, as [Open] does. A
// segment of a log is full at segmentBytes.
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
	files.inventory.add(registry.path)
	return &Directory{
		Files: files, volume: v, path: path, lock: lock, reserve: reserve, registry: registry, segmentBytes: segmentBytes,
		inventory: files.inventory,
	}, nil
}

// Logs returns the names of all logs, sorted.
func (d *Directory) Logs() []string { return d.registry.names() }

// Close removes the files that are not sealed and unlocks the directory. The logs must be closed
// before.
func (d *Directory) Close() error {
	d.reserve.close()
	return errors.Join(d.Files.close(), d.lock.Close())
}

// logVolume returns the volume as logs use it.
func (d *Directory) logVolume() Volume { return reservedVolume{d.volume, d.reserve, forLogs} }

// prepare makes sure that dir exists and holds nothing foreign.
func prepare(v Volume, dir string) error {
	if err := makeDirectory(v, dir); err != nil {
		return fmt.Errorf("data directory %s: %w", dir, err)
	}
	return checkContent(dir)
}

// checkContent refuses a directory that has no identity and is not blank.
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

// OfVolume reports whether a file at the top of an empty volume is of those that systems
// and tools leave there. No file of ours begins with a dot.
func OfVolume(name string) bool {
	switch name {
	case "lost+found", "aquota.user", "aquota.group", "quota.user", "quota.group",
		"@eaDir", "#recycle", "#snapshot", "~snapshot", "$RECYCLE.BIN", "System Volume Information":
		return true
	}
	return strings.HasPrefix(name, ".")
}

// openIdentity checks that the directory belongs to id, or is new, and makes its next incarnation
// durable.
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

// removeUnlisted removes what a crash left of logs that were being created or removed.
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
	_ = syscall.Flock(int(l.Fd()), syscall.LOCK_UN) // if it fails, the lock ends with the last descriptor
	return l.File.Close()
}

// lockDirectory takes the directory for this process, until the lock is
// closed or the process ends.
func lockDirectory(dir string) (*directoryLock, error) {
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("data directory %s is %w%s. Stop that process first, or choose another directory", dir, ErrInUse, holder(path))
	} else if err != nil {
		err = fmt.Errorf("data directory %s: lock %s: %w", dir, path, err)
	} else if err = sign(f); noSpace(err) {
		err = nil // the lock holds without a process id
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

// sign writes this process's id into the lock, for the error that others see.
func sign(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt(signature(), 0)
	return err
}

func signature() []byte { return fmt.Appendf(nil, "pid %d\n", os.Getpid()) }
