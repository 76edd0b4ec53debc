package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/tidwall/wal"
)

// batchBytes bounds the buffer in which frames gather for one write. A longer record is written
// from the memory that it came in.
const batchBytes = 64 << 10

// A margin is zeros behind the frames of the last segment, which the next frames replace. As long
// as they do, the file does not grow, and a sync has to write nothing but them: no size, no place
// of new blocks. It never reaches beyond the size at which a segment is full, so no segment but
// the last has one, and recovery takes it for what a crash may leave anyway.
//
// Space that fallocate reserves would not do: the file system marks it as written at each sync.
const (
	// marginFrom is the size from which on a segment has a margin. Smaller ones belong
	// to logs in which little happens.
	marginFrom = 16 << 10
	// marginBytes is the longest margin: what a sync costs that makes one.
	marginBytes = 256 << 10
	// marginSyncs is how many syncs a margin must last to be worth writing each byte twice.
	marginSyncs = 4
)

// uncacheBytes is the unit in which a log with long syncs leaves the memory of the system. Only a start
// reads it again, and pages that are used in turn cost far less than ever new ones.
const uncacheBytes = 1 << 20

var zeros [marginBytes]byte

// A writer appends frames to the segments of a log, byte for byte as [wal.Log] would. That type
// itself keeps the last segment in a growing buffer, and copies each record several times. After
// its first error a writer must not be used again.
type writer struct {
	volume       Volume
	dir          string
	segmentBytes int
	salt         uint64

	tail  Segment // the last segment
	first uint64  // the number of its first frame
	size  int     // of the frames written to it
	end   int     // of its margin; durable
	batch []byte  // frames that are not written yet

	unsyncedBytes int // written since the last sync
	bytesPerSync  int // a moving average

	last    uint64 // the number of the last frame, in the batch or written
	reached uint64 // the first frame of the segment that holds the last frame
	record  uint64 // the number of the last frame that is no seal
	claimed uint64 // the highest claim written
	synced  uint64 // every frame up to here is durable
	floor   uint64 // what the floor file says
}

// newWriter goes on at the end of a log that has been recovered.
func newWriter(v Volume, dir string, r *recovered, segmentBytes int) (*writer, error) {
	w := &writer{
		volume: v, dir: dir, segmentBytes: segmentBytes, salt: r.floor.salt,
		last: r.last(), record: r.last(), claimed: r.last(), synced: r.last(), floor: r.last(),
	}
	if r.last() > 0 {
		if err := checkWAL(dir, r); err != nil {
			return nil, err
		}
	}
	if r.size >= segmentBytes {
		return w, w.openSegment(w.last+1, 0)
	}
	return w, w.openSegment(max(r.tail.first, 1), r.size)
}

// checkWAL lets the wal read the segments, and fails unless they end where recovery says.
func checkWAL(dir string, r *recovered) error {
	return retryOpen(func() error {
		l, err := wal.Open(dir, &wal.Options{})
		if err != nil {
			return err
		}
		last, err := l.LastIndex()
		return errors.Join(err, r.agrees(last), l.Close())
	})
}

func (w *writer) openSegment(first uint64, size int) error {
	w.first, w.size, w.end = first, size, size
	return retryOpen(func() (err error) {
		w.tail, err = w.volume.OpenSegment(filepath.Join(w.dir, segmentName(first)))
		return err
	})
}

// append adds a record, of which it keeps nothing.
func (w *writer) append(record []byte) error {
	if len(record) > MaxRecordBytes {
		return fmt.Errorf("a record of %d bytes is longer than a log takes (%d)", len(record), MaxRecordBytes)
	}
	w.record = w.last + 1
	return w.add(recordKind, record)
}

// seal writes a frame that claims what has been synced, unless that is claimed
// already.
func (w *writer) seal() error {
	if w.claimed == w.synced {
		return nil
	}
	if err := w.add(sealKind, nil); err != nil {
		return err
	}
	return w.write()
}

// add puts a frame into the batch, or writes both if it does not fit. The frame with which a
// segment reaches its size is the last one in it.
func (w *writer) add(kind byte, body []byte) error {
	w.last++
	w.claimed, w.reached = w.synced, w.first
	w.batch = binary.AppendUvarint(w.batch, uint64(frameHeader+len(body)))
	w.batch = frame{kind: kind, number: w.last, claim: w.claimed, body: body}.appendHeader(w.batch, w.salt)
	if len(w.batch)+len(body) <= batchBytes {
		w.batch = append(w.batch, body...)
	} else if err := w.write(); err != nil {
		return err
	} else if err := w.writeTail(body); err != nil {
		return err
	}
	if w.size+len(w.batch) < w.segmentBytes {
		return nil
	}
	if err := w.closeSegment(); err != nil {
		return err
	}
	return w.openSegment(w.last+1, 0)
}

// write hands the batch to the file system.
func (w *writer) write() error {
	batch := w.batch
	w.batch = w.batch[:0]
	return w.writeTail(batch)
}

func (w *writer) writeTail(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_, err := w.tail.WriteAt(b, int64(w.size))
	w.size += len(b)
	w.unsyncedBytes += len(b)
	return err
}

// closeSegment leaves the last segment durable and without a margin. Recovery relies on that in
// each segment that has another behind it.
func (w *writer) closeSegment() error {
	if err := w.write(); err != nil {
		return err
	}
	if w.size < w.end {
		if err := w.tail.Truncate(int64(w.size)); err != nil {
			return err
		}
	}
	if err := w.tail.Sync(); err != nil {
		return err
	}
	if w.longSyncs() {
		w.tail.Uncache(int64(w.size))
	}
	return w.tail.Close()
}

// sync makes every record written durable, the names of their files included.
func (w *writer) sync() error {
	if w.record <= w.synced {
		return nil
	}
	if err := w.syncTail(); err != nil {
		return err
	}
	w.synced = w.last
	if w.floor < w.reached {
		return w.raise()
	}
	return nil
}

// syncTail syncs the last segment. If that has grown it gets a margin, unless syncs are long.
func (w *writer) syncTail() error {
	w.bytesPerSync += (w.unsyncedBytes - w.bytesPerSync) / 8
	w.unsyncedBytes = 0
	if w.size <= w.end {
		return w.tail.SyncData()
	}
	if w.size >= marginFrom && !w.longSyncs() {
		w.end = min(w.size+marginBytes, w.segmentBytes)
		if _, err := w.tail.WriteAt(zeros[:w.end-w.size], int64(w.size)); err != nil {
			return err
		}
	}
	if err := w.tail.Sync(); err != nil {
		return err
	}
	if w.size >= uncacheBytes && w.longSyncs() {
		w.tail.Uncache(int64(w.size - w.size%uncacheBytes))
	}
	return nil
}

func (w *writer) longSyncs() bool { return w.bytesPerSync > marginBytes/marginSyncs }

// raise writes the floor, and with it syncs the directory.
func (w *writer) raise() error {
	w.floor = w.synced
	return replaceFile(w.volume, filepath.Join(w.dir, floorFile), floor{salt: w.salt, number: w.floor}.appendTo(nil))
}

// close makes everything durable and promises it.
func (w *writer) close() error {
	if err := w.closeSegment(); err != nil {
		return err
	}
	if w.record > w.synced {
		w.synced = w.last
	}
	return w.raise()
}
