package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/understudy-kv/understudy/actors"
)

// During an offline recovery, a data directory contains up to two nested data directories.
const (
	// BackupDirectory holds what [Offline.Replace] has replaced.
	BackupDirectory = "before-recovery"
	// stagingDirectory holds the replacement while it is written.
	stagingDirectory = "recovery" + temporary
)

// An Offline is the locked data directory of a stopped node. Reading it makes no repairs, and does not increment its
// incarnation.
type Offline struct {
	Identity
	Files *Files // read-only

	volume Volume
	path   string
	lock   *directoryLock
	label  label
}

// OpenOffline locks a data directory. If a crash interrupted [Offline.Replace], it restores the original content.
func OpenOffline(v Volume, path string) (*Offline, error) {
	if !exists(path, identityFile) && !halfReplaced(path) {
		return nil, fmt.Errorf("%s is not a node's data directory: it has no file %q", path, identityFile)
	}
	lock, err := lockDirectory(path)
	if err != nil {
		return nil, err
	}
	o := &Offline{volume: v, path: path, lock: lock, Files: &Files{dir: filepath.Join(path, filesDirectory)}}
	if halfReplaced(path) {
		err = o.Restore()
	}
	if err == nil {
		o.label, err = readLabel(filepath.Join(path, identityFile))
	}
	if err != nil {
		return nil, errors.Join(err, o.Close())
	}
	o.Identity = o.label.Identity
	return o, nil
}

// halfReplaced reports whether [Offline.Replace] or [Offline.Restore] was interrupted while it was moving files.
func halfReplaced(path string) bool {
	return !exists(path, identityFile) && exists(path, BackupDirectory, identityFile) && exists(path, stagingDirectory, identityFile)
}

// exists reports false only for a file that is known to be absent.
func exists(path ...string) bool {
	_, err := os.Lstat(filepath.Join(path...))
	return !errors.Is(err, os.ErrNotExist)
}

// Close unlocks the directory.
func (o *Offline) Close() error { return errors.Join(o.Files.close(), o.lock.Close()) }

// Incarnation returns how many times the directory has been opened for writing. It is 1 after [Offline.Replace].
func (o *Offline) Incarnation() uint64 { return o.label.incarnation }

// Logs returns the names of all logs, sorted.
func (o *Offline) Logs() []string { return (&registry{label: o.label}).names() }

// ReadLog returns what [Log.Open] would find in one of the [Offline.Logs].
func (o *Offline) ReadLog(name string) actors.LogOpened {
	d := &Directory{path: o.path, registry: &registry{label: o.label}, segmentBytes: segmentBytes}
	l := d.Log(name)
	salt, _ := d.registry.find(name)
	found, err := recoverLog(unchanged{}, l.path, salt, segmentBytes, nil)
	l.fail(err)
	switch {
	case errors.Is(err, actors.ErrCorrupt):
		return l.salvage()
	case err != nil:
		return actors.LogOpened{Log: name, Err: l.err}
	}
	return actors.LogOpened{Log: name, Records: found.records, Repaired: found.repaired}
}

// unchanged is a Volume and File that discards all writes, so that [recoverLog] makes no repairs.
type unchanged struct{ Volume }

func (u unchanged) Create(string) (File, error) { return u, nil }
func (unchanged) Rename(_, _ string) error      { return nil }
func (unchanged) RemoveAll(string) error        { return nil }
func (unchanged) SyncDirectory(string) error    { return nil }
func (unchanged) Write(b []byte) (int, error)   { return len(b), nil }
func (unchanged) Sync() error                   { return nil }
func (unchanged) Close() error                  { return nil }

// Replace gives the directory a new identity, and the content that fill writes to an empty directory. fill may read
// from o. The old content moves to [BackupDirectory]. Afterward, o can only be closed.
func (o *Offline) Replace(id Identity, fill func(*Directory) error) error {
	staging, backup := filepath.Join(o.path, stagingDirectory), filepath.Join(o.path, BackupDirectory)
	if exists(backup, identityFile) || exists(backup, logsDirectory) || exists(backup, filesDirectory) {
		return fmt.Errorf("%s contains the backup from an earlier recovery: delete it or move it elsewhere", backup)
	}
	info, err := os.Stat(filepath.Join(o.path, identityFile))
	if err != nil {
		return err
	}
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != os.Geteuid() {
		return fmt.Errorf("the data in %s belongs to user %d, who could not open the new files: run this command as that user", o.path, owner)
	}
	if err := removeDurably(o.volume, staging); err != nil {
		return err
	}
	d, err := OpenDirectory(o.volume, staging, id, segmentBytes)
	if err != nil {
		return err
	}
	if err := errors.Join(fill(d), d.Close()); err != nil {
		return errors.Join(err, o.volume.RemoveAll(staging)) // the disk may be full
	}
	for _, part := range []string{logsDirectory, filesDirectory} { // either may be missing from a damaged directory
		if err := makeDirectory(o.volume, filepath.Join(o.path, part)); err != nil {
			return err
		}
	}
	return o.exchange(staging, backup)
}

// WriteLog creates a log with these records, makes it durable and closes it.
func (d *Directory) WriteLog(name string, records [][]byte) error {
	l := d.Log(name)
	if err := l.Open().Err; err != nil {
		return err
	}
	for _, record := range records {
		l.Append(record)
	}
	l.fail(l.Sync())
	l.Seal()
	l.release()
	return l.err
}

// Settle makes a replacement durable and removes its staging directory, in case the process that made it exited right
// after its last rename.
func (o *Offline) Settle() error {
	if err := o.volume.SyncDirectory(o.path); err != nil {
		return err
	}
	return removeDurably(o.volume, filepath.Join(o.path, stagingDirectory))
}

// HasBackup reports whether [BackupDirectory] holds a complete directory to restore.
func (o *Offline) HasBackup() bool {
	backup := filepath.Join(o.path, BackupDirectory)
	return exists(backup, identityFile) && exists(backup, logsDirectory) && exists(backup, filesDirectory)
}

// Restore undoes [Offline.Replace], and deletes the content that it wrote. Afterward, o can only be closed.
func (o *Offline) Restore() error {
	if err := o.exchange(filepath.Join(o.path, BackupDirectory), filepath.Join(o.path, stagingDirectory)); err != nil {
		return err
	}
	return o.Settle()
}

// exchange moves the directory's content to out, and replaces it with the content of in. The identity file is moved out
// first and in last, so that no node starts on a mixture. An interrupted exchange can be completed or reversed from any
// intermediate state.
func (o *Offline) exchange(in, out string) error {
	if err := makeDirectory(o.volume, out); err != nil {
		return err
	}
	if err := o.move(identityFile, o.path, out); err != nil {
		return err
	}
	for _, part := range []string{logsDirectory, filesDirectory, identityFile} {
		if !exists(in, part) {
			continue // already moved
		}
		if err := o.move(part, o.path, out); err != nil {
			return err
		}
		if err := o.move(part, in, o.path); err != nil {
			return err
		}
	}
	return removeDurably(o.volume, in)
}

// move durably moves the named entry from one directory to another, if it exists.
func (o *Offline) move(name, from, to string) error {
	if !exists(from, name) {
		return nil
	}
	if err := o.volume.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
		return err
	}
	return errors.Join(o.volume.SyncDirectory(to), o.volume.SyncDirectory(from))
}
