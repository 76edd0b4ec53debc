package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"path/filepath"

	"github.com/tidwall/wal"
)

// batchBytes is the size at which a batch is written even if more frames are queued. It is small enough for the
// intermediate copies to stay in the CPU cache.
const batchBytes = 64 << 10

// keptBytes is the size of the largest buffer that is kept for reuse, unless the log's syncs are typically that large.
const keptBytes = 4 << 20

// A margin is a run of zeros that is preallocated after the frames of the last segment. While new frames overwrite the
// margin, the file does not grow, so a sync has to write only data and no metadata. A margin never extends beyond the
// segment size, so only the last segment has one. Recovery treats it like any other torn tail.
//
// fallocate would not achieve this, because each sync would still have to mark the allocated blocks as written.
const (
	// marginFrom is the segment size at which margins start. Smaller segments belong to logs with few writes.
	marginFrom = 16 << 10
	// marginBytes is the maximum size of a margin. It bounds the extra cost of the sync that writes one.
	marginBytes = 256 << 10
	// marginSyncs is how many syncs a margin must last to be worth writing each byte twice.
	marginSyncs = 4
	// leastMarginPiece is the minimum size of one write of zeros.
	leastMarginPiece = 8 << 10
)

// uncacheBytes is the unit in which a log with large syncs is dropped from the page cache. The data is read again only
// at startup, and reusing pages is much cheaper than constantly allocating new ones.
const uncacheBytes = 1 << 20

var zeros [marginBytes]byte

// A writer appends frames to a log through a [wal.Log], which writes the segments and starts new ones. The writer
// tracks the current segment by applying the library's rule: the frame that brings a segment to its size limit is its
// last. After its first error, a writer must not be used again.
type writer struct {
	volume       Volume
	dir          string
	segmentBytes int
	salt         uint64
	index        recordIndex

	wal     WAL
	batch   wal.Batch // unwritten frames, which all belong to the last segment
	pending int       // the size of batch on disk
	frame   []byte    // reused, because the library takes header and body in one slice

	tail  Segment // a second handle on the last segment, for margins, fdatasync and fadvise
	first uint64  // the number of the last segment's first frame
	size  int     // the size of the frames written to the last segment
	end   int     // the offset at which its durable margin ends

	unsyncedBytes int // written since the last sync
	bytesPerSync  int // a moving average

	last    uint64 // the number of the last frame, in the batch or written
	written uint64 // the number of the last frame that is not in the batch
	reached uint64 // the first frame of the segment that holds the last frame
	record  uint64 // the number of the last frame that is a record and not a seal
	claimed uint64 // the highest claim written
	synced  uint64 // every frame up to here is durable
	floor   uint64 // the frame number in the floor file
}

// newWriter continues at the end of a log that has been recovered.
func newWriter(v Volume, dir string, r *recovered, segmentBytes int) (*writer, error) {
	w := &writer{
		volume: v, dir: dir, segmentBytes: segmentBytes, salt: r.floor.salt, index: r.index,
		last: r.last(), written: r.last(), record: r.last(), claimed: r.last(), synced: r.last(), floor: r.last(),
	}
	first, size := max(r.tail.first, 1), r.size
	if size >= segmentBytes {
		first, size = w.last+1, 0
	}
	if err := w.openTail(first, size); err != nil {
		return nil, err
	}
	return w, w.openWAL()
}

// openTail opens the last segment, and creates it if the library has not.
func (w *writer) openTail(first uint64, size int) error {
	w.first, w.size, w.end = first, size, size
	return retryOpen(func() (err error) {
		w.tail, err = w.volume.OpenSegment(filepath.Join(w.dir, segmentName(first)))
		return err
	})
}

// openWAL opens the library's log, whose last segment must have no margin.
func (w *writer) openWAL() error {
	err := retryOpen(func() (err error) {
		w.wal, err = openWAL(w.volume, w.dir, w.segmentBytes)
		return err
	})
	if err != nil {
		return err
	}
	found, err := w.wal.LastIndex()
	if err == nil && found != w.written {
		err = fmt.Errorf("the write-ahead log ends with entry %d, but frame %d was written last", found, w.written)
	}
	return err
}

// append adds a record to the batch. It does not retain record.
func (w *writer) append(record []byte) error {
	if len(record) > MaxRecordBytes {
		return fmt.Errorf("a record of %d bytes exceeds the limit of %d", len(record), MaxRecordBytes)
	}
	w.record = w.last + 1
	w.index.add(w.first, w.size+w.pending+entrySize(frameHeader+len(record))-len(record), len(record))
	return w.add(recordKind, record)
}

// seal writes an empty frame whose claim records how far the log is synced, unless an earlier frame already does.
func (w *writer) seal() error {
	if w.claimed == w.synced {
		return nil
	}
	if err := w.add(sealKind, nil); err != nil {
		return err
	}
	return w.write()
}

// add puts a frame into the batch, and writes the batch if it is long or fills the segment.
func (w *writer) add(kind byte, body []byte) error {
	w.last++
	w.claimed, w.reached = w.synced, w.first
	w.frame = frame{kind: kind, number: w.last, claim: w.claimed, body: body}.appendTo(w.frame[:0], w.salt)
	w.batch.Write(w.last, w.frame)
	w.pending += entrySize(len(w.frame))
	if w.pending < batchBytes && w.size+w.pending < w.segmentBytes {
		return nil
	}
	return w.write()
}

// write passes the batch to the wal library. If that fills the segment, the library syncs it and starts the next one.
func (w *writer) write() error {
	if w.pending == 0 {
		return nil
	}
	err := w.writeBatch()
	// If only the creation of the next segment failed, the batch is still written and durable.
	stranded := failedCall(err) == "open" && (tooManyOpenFiles(err) || noSpace(err))
	if err != nil && !stranded {
		return err
	}
	w.size += w.pending
	w.unsyncedBytes += w.pending
	w.pending, w.written = 0, w.last
	w.batch.Clear()
	if cap(w.frame) > max(keptBytes, 8*w.bytesPerSync) {
		w.batch, w.frame = wal.Batch{}, nil
	}
	if w.size < w.segmentBytes {
		return nil
	}
	if err := errors.Join(w.closeTail(), w.openTail(w.last+1, 0)); err != nil {
		return err
	}
	if stranded { // the library has no open segment, so reopen it
		return w.openWAL()
	}
	return nil
}

// writeBatch writes the batch, and retries while the write fails for lack of space. It retries no other failure.
func (w *writer) writeBatch() (err error) {
	full := withSpace(w.volume, w.pending, func() error {
		err = w.wal.WriteBatch(&w.batch)
		if failedCall(err) != "write" || !noSpace(err) {
			return nil
		}
		full := err
		if err = w.undoWrite(); err != nil {
			return nil
		}
		return full
	})
	return errors.Join(full, err)
}

// undoWrite truncates the part of the batch that a failed write left behind. It must also reopen the library's log,
// which still has the batch in its buffer and would write the next one after the torn data.
func (w *writer) undoWrite() error {
	if err := w.wal.Close(); err != nil {
		return err
	}
	if err := w.cutMargin(); err != nil {
		return err
	}
	return w.openWAL()
}

// cutMargin truncates the last segment after its last frame.
func (w *writer) cutMargin() error {
	w.end = 0 // the next sync must also sync the file size
	return w.tail.Truncate(int64(w.size))
}

// failedCall returns the name of the file operation that failed with err, such as "write", or "" for other errors.
func failedCall(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Op
	}
	return ""
}

// closeTail closes the last segment, which is durable.
func (w *writer) closeTail() error {
	if w.longSyncs() {
		w.tail.Uncache(int64(w.size))
	}
	return w.tail.Close()
}

// sync makes all written records durable, including the directory entries of their segments.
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

// syncTail syncs the last segment. If the file has grown, it first adds a margin, unless the log's syncs are large.
func (w *writer) syncTail() error {
	w.bytesPerSync += (w.unsyncedBytes - w.bytesPerSync) / 8
	w.unsyncedBytes = 0
	if w.size <= w.end {
		return w.tail.SyncData()
	}
	if w.size >= marginFrom && !w.longSyncs() && !nearlyFull(w.volume) {
		w.end = min(w.size+marginBytes, w.segmentBytes)
		err := w.writeMargin()
		if noSpace(err) {
			err = w.cutMargin()
		}
		if err != nil {
			return err
		}
	}
	if err := w.wal.Sync(); err != nil {
		return err
	}
	if w.size >= uncacheBytes && w.longSyncs() {
		w.tail.Uncache(int64(w.size - w.size%uncacheBytes))
	}
	return nil
}

// writeMargin writes zeros in pieces of about the size of a typical sync. Linux caches the pages of one write as a
// unit, and each later write or sync visits all blocks of the units that it touches.
func (w *writer) writeMargin() error {
	piece := max(leastMarginPiece, 2<<bits.Len(uint(w.bytesPerSync)))
	for from := w.size; from < w.end; {
		to := min(from-from%piece+piece, w.end)
		if _, err := w.tail.WriteAt(zeros[:to-from], int64(from)); err != nil {
			return err
		}
		from = to
	}
	return nil
}

func (w *writer) longSyncs() bool { return w.bytesPerSync > marginBytes/marginSyncs }

// raise updates the floor file to the last synced frame, which also syncs the log's directory.
func (w *writer) raise() error {
	w.floor = w.synced
	return replaceFile(w.volume, filepath.Join(w.dir, floorFile), floor{salt: w.salt, number: w.floor}.appendTo(nil))
}

// close syncs and closes the log, and records its end in the floor file.
func (w *writer) close() error {
	if err := w.write(); err != nil {
		return err
	}
	if w.size < w.end {
		if err := w.cutMargin(); err != nil {
			return err
		}
	}
	if err := w.wal.Close(); err != nil { // Close also syncs
		return err
	}
	if err := w.closeTail(); err != nil {
		return err
	}
	if w.record > w.synced {
		w.synced = w.last
	}
	return w.raise()
}
