package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Log is one log of a [Directory]. What it is asked it does at once. After its first
// failure it does nothing more; one that is corrupt may still be opened and removed.
type Log struct {
	directory *Directory
	name      string
	path      string
	writer    *writer // nil before the log was opened
	err       error   // the first failure
	listed    uint64  // the first frame of the last segment in the directory's inventory, or zero
}

// Log returns the log of that name, which begins closed. Only one of the same name may be in
// use.
func (d *Directory) Log(name string) *Log {
	return &Log{directory: d, name: name, path: filepath.Join(d.path, logsDirectory, name)}
}

// Open recovers the log and returns what it holds. If another actor had opened it before,
// everything that one wrote is made durable first.
func (l *Log) Open() actors.LogOpened {
	l.release()
	l.clearCorrupt()
	if l.err == nil {
		found, err := l.recover()
		if err == nil {
			l.listSegments()
			return actors.LogOpened{Log: l.name, Records: found.records, Repaired: found.repaired}
		}
		l.fail(err)
	}
	if errors.Is(l.err, actors.ErrCorrupt) {
		return l.salvage()
	}
	return actors.LogOpened{Log: l.name, Err: l.err}
}

func (l *Log) recover() (found *recovered, err error) {
	d := l.directory
	salt, listed := d.registry.find(l.name)
	if listed {
		found, err = recoverLog(d.logVolume(), l.path, salt, d.segmentBytes)
	} else {
		found, err = createLog(d.logVolume(), l.path)
	}
	if err != nil {
		return nil, err
	}
	// 9. Go on at its end.
	w, err := newWriter(d.logVolume(), l.path, found, d.segmentBytes)
	if err != nil {
		return nil, err
	}
	l.writer = w
	return found, d.registry.list(listing{l.name, found.floor.salt})
}

// salvage is the answer about a log that is corrupt.
func (l *Log) salvage() actors.LogOpened {
	salt, _ := l.directory.registry.find(l.name) // it is listed, or it would be new
	left, err := salvageLog(l.path, salt, maxSegmentBytes(l.directory.segmentBytes))
	if err != nil {
		return actors.LogOpened{Log: l.name, Err: fmt.Errorf("log %s in %s: %w", l.name, l.directory.path, err)}
	}
	return actors.LogOpened{Log: l.name, Records: left.records, Holes: left.holes, Err: l.err}
}

// Append adds a record to the batch that [Log.Write] writes.
func (l *Log) Append(record []byte) {
	if l.err == nil {
		l.fail(l.writer.append(record))
	}
}

// Write hands what was appended to the file system.
func (l *Log) Write() {
	if l.err == nil && l.writer != nil {
		l.fail(l.writer.write())
	}
}

// Sync makes durable what was appended. It returns the first failure of the log.
func (l *Log) Sync() error {
	l.Write()
	if l.err == nil {
		began := time.Now()
		l.fail(l.writer.sync())
		l.directory.busy.Store(true)
		l.listSegments()
		if l.directory.synced != nil {
			l.directory.synced(time.Since(began))
		}
	}
	return l.err
}

// listSegments updates the inventory if the log has a new segment.
func (l *Log) listSegments() {
	if l.err == nil && l.listed != l.writer.first {
		l.listed = l.writer.first
		l.directory.inventory.addLog(l.path, l.listed)
	}
}

// Seal leaves a proof in the log of what has been synced. It is called when nothing else is
// to be done.
func (l *Log) Seal() {
	if l.err == nil && l.writer != nil {
		l.fail(l.writer.seal())
	}
}

// Remove removes the log from the identity and then from the directory: what a crash in
// between leaves is removed when the directory is opened.
func (l *Log) Remove() error {
	l.release()
	l.clearCorrupt()
	if l.err != nil {
		return l.err
	}
	err := l.directory.registry.unlist(l.name)
	if err == nil {
		err = removeDurably(l.directory.logVolume(), l.path)
	}
	l.fail(err)
	return l.err
}

// release gives the files back in order. After a failure they are abandoned instead:
// to close them would sync again.
func (l *Log) release() {
	l.listed = 0
	l.directory.inventory.forgetLog(l.path)
	if l.err == nil && l.writer != nil {
		l.fail(l.writer.close())
	}
	if l.err != nil && l.writer != nil {
		l.writer.abandon()
	}
	l.writer = nil
}

// clearCorrupt forgets that the log is corrupt: it may be looked at again, and removed.
func (l *Log) clearCorrupt() {
	if errors.Is(l.err, actors.ErrCorrupt) {
		l.err = nil
	}
}

// fail remembers the first failure.
func (l *Log) fail(err error) {
	if err != nil && l.err == nil {
		l.err = fmt.Errorf("log %s in %s: %w", l.name, l.directory.path, err)
	}
}
