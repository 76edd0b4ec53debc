package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Log is one log of a [Directory]. Its methods are synchronous. After its first failure, all operations fail, except
// that a corrupt log may still be opened and removed.
type Log struct {
	directory *Directory
	name      string
	path      string
	writer    *writer // nil while the log is closed
	err       error   // the first failure
	listed    uint64  // first frame number of the newest segment in the inventory, or zero
}

// Log returns the named log, which is initially closed. Only one Log with a given name may be in use at a time.
func (d *Directory) Log(name string) *Log {
	return &Log{directory: d, name: name, path: filepath.Join(d.path, logsDirectory, name)}
}

// Open recovers the log and returns its records. If the log is already open, all earlier writes are made durable first.
func (l *Log) Open() actors.LogOpened { return l.open(nil) }

// open is like [Log.Open]. Unless visit is nil, it gets the records as in [actors.Rereader.ScanLog].
func (l *Log) open(visit func(record []byte)) actors.LogOpened {
	l.release()
	l.clearCorrupt()
	if l.err == nil {
		found, err := l.recover(visit)
		if err == nil {
			l.listSegments()
			return actors.LogOpened{Log: l.name, Records: found.records, Scanned: found.visited, Repaired: found.repaired}
		}
		l.fail(err)
	}
	if errors.Is(l.err, actors.ErrCorrupt) {
		return l.salvage()
	}
	return actors.LogOpened{Log: l.name, Err: l.err}
}

func (l *Log) recover(visit func(record []byte)) (found *recovered, err error) {
	d := l.directory
	salt, listed := d.registry.find(l.name)
	if listed {
		found, err = recoverLog(d.logVolume(), l.path, salt, d.segmentBytes, visit)
	} else {
		found, err = createLog(d.logVolume(), l.path)
	}
	if err != nil {
		return nil, err
	}
	// Step 9, after the steps of recoverLog: continue writing at the end of the log.
	w, err := newWriter(d.logVolume(), l.path, found, d.segmentBytes)
	if err != nil {
		return nil, err
	}
	l.writer = w
	return found, d.registry.list(listing{l.name, found.floor.salt})
}

// salvage returns the readable records of a corrupt log.
func (l *Log) salvage() actors.LogOpened {
	salt, _ := l.directory.registry.find(l.name) // a corrupt log is always listed, since an unlisted log is created empty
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

// Write writes the appended records to the file system, without syncing them.
func (l *Log) Write() {
	if l.err == nil && l.writer != nil {
		l.fail(l.writer.write())
	}
}

// Sync makes the appended records durable. It returns the log's first failure, if any.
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

// Seal appends a frame that records how far the log has been synced, so that recovery can tell corruption from a torn
// write. It is called when the log is idle.
func (l *Log) Seal() {
	if l.err == nil && l.writer != nil {
		l.fail(l.writer.seal())
	}
}

// Remove removes the log from the identity file, and then deletes its files. If a crash intervenes, the files are
// deleted when the directory is next opened.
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

// release syncs and closes the log's files. After a failure it abandons them instead, because a normal close would
// retry the sync.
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

// clearCorrupt clears a corruption error, so that the log can be reopened or removed.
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
