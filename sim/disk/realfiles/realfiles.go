// Package realfiles runs the production storage code on real files behind a simulated disk, and injects failures and
// crashes into those files.
package realfiles

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/understudy-kv/understudy/actors"
	production "github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/sim/disk"
)

// A Disk is a [disk.Backing]. It runs the production storage code on the data directory of a simulated node, and tracks
// what was synced so that a crash can discard the rest. Recovery runs immediately after each crash.
//
// Its results depend only on its calls and on the random numbers that it gets. The exception is the text of errors,
// which comes from the operating system. Only one goroutine may use it at a time.
//
// It uses real files because the WAL library writes its files directly, so an in-memory file system would need a fork
// of that library. A FUSE file system would need privileges and goroutines.
type Disk struct {
	parent       string // holds one directory for each start of the node
	life         int
	id           production.Identity
	segmentBytes int

	volume    *faultyVolume
	directory *production.Directory
	logs      map[string]*production.Log
	found     map[string]actors.LogOpened // what recovery found, for the logs that have not been opened since

	image   *tree // the model of the directory, without the changes that a crash may still undo
	changes []change
	settled int // how many changes are in the image
}

// New creates the directory parent, and an empty data directory in it. Logs use segments of segmentBytes.
func New(parent string, id production.Identity, segmentBytes int) (*Disk, error) {
	r := &Disk{parent: parent, id: id, segmentBytes: segmentBytes, image: newTree()}
	return r, r.begin()
}

// Close removes all files.
func (r *Disk) Close() error {
	r.end()
	return os.RemoveAll(r.parent)
}

// Wipe empties the disk, as if it had been replaced.
func (r *Disk) Wipe() error {
	r.end()
	r.image, r.changes = newTree(), nil
	return r.begin()
}

// begin writes the image into a new directory, and opens it.
func (r *Disk) begin() error {
	r.life++
	dir := filepath.Join(r.parent, strconv.Itoa(r.life))
	if err := r.image.store(dir); err != nil {
		return err
	}
	r.volume = &faultyVolume{recorder: recorder{root: dir, seen: r.see}, lost: map[string]bool{}}
	r.logs, r.found = map[string]*production.Log{}, map[string]actors.LogOpened{}
	var err error
	if r.directory, err = production.OpenDirectory(r.volume, dir, r.id, r.segmentBytes); err != nil {
		return r.plain(err)
	}
	if err := r.noUnsealedFiles(); err != nil {
		return r.plain(err)
	}
	for _, name := range r.directory.Logs() {
		r.found[name] = r.openLog(name)
	}
	return nil
}

func (r *Disk) see(c change) { r.changes = append(r.changes, c) }

// end closes the files of the current start without recording that, and removes them.
func (r *Disk) end() {
	r.volume.seen = func(change) {}
	for _, s := range r.volume.segments {
		s.Close() // an error does not affect the next start
	}
	for _, w := range r.volume.wals {
		w.Close()
	}
	if r.directory != nil {
		r.directory.Close()
		r.directory = nil
	}
	os.RemoveAll(r.volume.root)
}

// Moment returns a number for what has been done so far, for [Disk.Promise].
func (r *Disk) Moment() int { return r.settled + len(r.changes) }

// Promise records that an actor has been told of the operations up to a moment. Those operations, including their
// syncs, then count as completed. A crash may keep any prefix of the later operations.
func (r *Disk) Promise(moment int) {
	if n := moment - r.settled; n > 0 {
		r.settle(n)
	}
}

// settle makes the first n changes part of the image.
func (r *Disk) settle(n int) {
	for _, c := range r.changes[:n] {
		r.image.apply(c)
	}
	r.changes = slices.Delete(r.changes, 0, n)
	r.settled += n
}

// Crash simulates a crash of the node. A random prefix of the unacknowledged operations has completed. Then either only
// the process has died and all written data is still visible, or the power has failed and unsynced data may be lost.
// Recovery may be interrupted in the same way. Crash returns what recovery found: every log as it will be opened, and
// the names of the sealed files, both sorted.
func (r *Disk) Crash(dice disk.Random) (logs []actors.LogOpened, files []string, err error) {
	for {
		r.settle(pick(dice, len(r.changes)))
		r.changes = nil
		if dice.IntN(4) > 0 {
			r.image = r.image.crash(chance{dice})
		}
		r.end()
		if err := r.begin(); err != nil {
			return nil, nil, err
		}
		if dice.IntN(4) > 0 {
			break
		}
	}
	r.settle(len(r.changes))
	for _, name := range slices.Sorted(maps.Keys(r.found)) {
		logs = append(logs, r.found[name])
	}
	files, err = r.directory.Files.List()
	return logs, files, r.plain(err)
}

// pick draws how many of n changes have completed. All and none are made common.
func pick(dice disk.Random, n int) int {
	switch dice.IntN(4) {
	case 0:
		return 0
	case 1:
		return n
	}
	return dice.IntN(n + 1)
}

// OpenLog opens a log as [actors.Logs] specifies. The first open after a crash returns what recovery found.
func (r *Disk) OpenLog(name string) actors.LogOpened {
	if answer, ok := r.found[name]; ok {
		delete(r.found, name)
		return answer
	}
	if err := actors.CheckName(name); err != nil {
		return actors.LogOpened{Log: name, Err: err}
	}
	return r.openLog(name)
}

func (r *Disk) openLog(name string) actors.LogOpened {
	answer := r.log(name).Open()
	answer.Err = r.plain(answer.Err)
	return answer
}

func (r *Disk) log(name string) *production.Log {
	l := r.logs[name]
	if l == nil {
		l = r.directory.Log(name)
		r.logs[name] = l
	}
	return l
}

// AppendLog appends a record to a log that is open.
func (r *Disk) AppendLog(name string, record []byte) {
	l := r.log(name)
	l.Append(record)
	l.Write()
}

// SyncLog makes the appended records of an open log durable.
func (r *Disk) SyncLog(name string) error { return r.plain(r.log(name).Sync()) }

// RestLog tells a log that it has no pending requests.
func (r *Disk) RestLog(name string) {
	if l := r.logs[name]; l != nil {
		l.Seal()
	}
}

// RemoveLog removes a log, and checks that none of its files remain.
func (r *Disk) RemoveLog(name string) error {
	delete(r.found, name)
	if err := actors.CheckName(name); err != nil {
		return err
	}
	if err := r.log(name).Remove(); err != nil {
		return r.plain(err)
	}
	delete(r.logs, name)
	return r.plain(isRemoved(r.logPath(name)))
}

// WriteFile adds a piece to a file and returns the file's number of pieces.
func (r *Disk) WriteFile(name string, piece []byte) (pieces int, err error) {
	pieces, err = r.directory.Files.Write(name, piece)
	return pieces, r.plain(err)
}

// SealFile seals a file and returns its number of pieces.
func (r *Disk) SealFile(name string) (pieces int, err error) {
	pieces, err = r.directory.Files.Seal(name)
	return pieces, r.plain(err)
}

// ReadFile reads a piece of a sealed file.
func (r *Disk) ReadFile(name string, piece int) actors.FileRead {
	answer := r.directory.Files.Read(name, piece)
	answer.Err = r.plain(answer.Err)
	return answer
}

// RemoveFile removes a file, and checks that nothing of it remains.
func (r *Disk) RemoveFile(name string) error {
	err := r.directory.Files.Remove(name)
	if err == nil {
		err = errors.Join(isRemoved(r.filePath(name)), isRemoved(r.filePath(name)+unsealed))
	}
	return r.plain(err)
}

// FailSync makes the next sync of a segment fail.
func (r *Disk) FailSync() { r.ClearFaults(); r.volume.sync = true }

// FailAppend makes the next write to a segment fail after keep bytes, with "no space left" if full is set.
func (r *Disk) FailAppend(keep int, full bool) {
	r.ClearFaults()
	r.volume.shorten, r.volume.keep, r.volume.cause = true, keep, cause(full)
}

// FailChange makes the nth file system change for a file from now on fail, with "no space left" if full is set.
func (r *Disk) FailChange(n int, full bool) {
	r.ClearFaults()
	r.volume.failIn, r.volume.cause = n, cause(full)
}

// ClearFaults cancels the requested failures that have not happened yet.
func (r *Disk) ClearFaults() { r.volume.sync, r.volume.shorten, r.volume.failIn = false, false, 0 }

// Failures returns how many requested failures have happened since the node's last start.
func (r *Disk) Failures() int { return r.volume.failures }

func cause(full bool) syscall.Errno {
	if full {
		return syscall.ENOSPC
	}
	return syscall.EIO
}

// A plainError is an error whose text omits the path of the data directory, because that path differs between runs.
type plainError struct {
	error
	root string
}

func (e plainError) Error() string { return strings.ReplaceAll(e.error.Error(), e.root, "DIR") }
func (e plainError) Unwrap() error { return e.error }

func (r *Disk) plain(err error) error {
	if err == nil {
		return nil
	}
	return plainError{err, r.volume.root}
}

// errTakesSpace reports that obsolete files remain. An actor would not notice them until the disk is full.
var errTakesSpace = errors.New("obsolete files still use disk space")

// noUnsealedFiles returns an error if there is an unsealed file. Recovery must remove all of them.
func (r *Disk) noUnsealedFiles() error {
	left, err := filepath.Glob(r.filePath("*" + unsealed))
	if len(left) > 0 {
		return fmt.Errorf("%w: %v after recovery", errTakesSpace, left)
	}
	return err
}

func isRemoved(path string) error {
	_, err := os.Lstat(path)
	if err == nil {
		return fmt.Errorf("%w: %s was removed but still exists", errTakesSpace, path)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
