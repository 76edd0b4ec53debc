package archive

import (
	"encoding/binary"
	"fmt"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A writer appends to one generation. It implements [backup.Recorder]. After a failed write it writes nothing more,
// because the end of its file is then unknown.
type writer struct {
	files        Files
	segmentBytes int64
	header       header
	state        state

	id           segmentID // of the open segment, or else of the last complete one
	file         Writer    // nil if no segment is open
	size, synced int64
	hasPages     bool // the open segment holds entries
	buffer       []byte
	err          error
}

const (
	// syncBytes limits the data that waits for a sync. A node on the same disk would have to wait for it.
	syncBytes = 4 << 20
	// copiedBytes is the longest body that is copied, to write it together with its frame.
	copiedBytes = 32 << 10
)

// Begin implements [backup.Recorder].
func (w *writer) Begin(partition int, snapshot raft.Index) error {
	return w.add(record{kind: beginRecord, partition: partition, body: binary.BigEndian.AppendUint64(nil, uint64(snapshot))})
}

// Piece implements [backup.Recorder].
func (w *writer) Piece(partition int, data []byte) error {
	return w.add(record{kind: pieceRecord, partition: partition, body: data})
}

// Page implements [backup.Recorder].
func (w *writer) Page(partition int, page *message.LogPage, encoded []byte) error {
	err := w.add(record{kind: pageRecord, partition: partition, body: encoded, page: page})
	w.hasPages = w.file != nil
	return err
}

// addCheckpoint makes the earlier records durable first. Damage before a checkpoint is therefore never a torn write.
func (w *writer) addCheckpoint(c checkpoint) error {
	w.openSegment()
	w.sync()
	if err := w.add(record{kind: checkpointRecord, body: c.encode()}); err != nil {
		return err
	}
	w.sync()
	return w.err
}

func (w *writer) addMetadata(at raft.Stamp, content []byte) error {
	return w.add(record{kind: metadataRecord, body: append(binary.BigEndian.AppendUint64(nil, uint64(at)), content...)})
}

// add appends a record, and completes the segment if it is full.
func (w *writer) add(r record) error {
	if len(r.body) > maxBodyBytes {
		return fmt.Errorf("a record of %d bytes exceeds the limit of %d", len(r.body), maxBodyBytes)
	}
	w.openSegment()
	if w.err != nil {
		return w.err
	}
	if err := w.state.add(&r); err != nil {
		return err
	}
	w.writeRecord(r)
	if w.size-w.synced >= syncBytes {
		w.sync()
	}
	if w.size >= w.segmentBytes {
		return w.completeSegment()
	}
	return w.err
}

// openSegment begins the next segment, unless one is open.
func (w *writer) openSegment() {
	if w.file != nil || w.err != nil {
		return
	}
	w.id.sequence++
	w.reopen(0)
}

// reopen continues the segment w.id after its first bytes.
func (w *writer) reopen(bytes int64) {
	file, err := w.files.Append(w.id.name(openExtension), bytes)
	if err != nil {
		w.err = err
		return
	}
	w.file, w.size, w.synced, w.hasPages = file, bytes, 0, bytes > 0
	if bytes == 0 {
		w.state.flushes, w.header.follows = nil, w.state.endsSum()
		w.write(append([]byte(magic), version))
		w.writeRecord(record{kind: headerRecord, body: w.header.encode()})
	}
}

// completeSegment makes the open segment, if there is one, immutable.
func (w *writer) completeSegment() error {
	if w.file == nil {
		return w.err
	}
	summaryAt := w.size
	w.writeRecord(record{kind: summaryRecord, body: w.state.encode()})
	w.writeRecord(record{kind: footerRecord, body: binary.BigEndian.AppendUint32(nil, uint32(summaryAt))})
	w.sync()
	w.close()
	if w.err == nil {
		w.err = w.files.Rename(w.id.name(openExtension), w.id.name(completeExtension))
	}
	return w.err
}

// end records that the generation is not continued.
func (w *writer) end(reason ending) error {
	w.openSegment()
	w.state.ending = reason
	return w.completeSegment()
}

func (w *writer) writeRecord(r record) {
	r.offset = w.size
	w.buffer = r.appendFrame(w.buffer[:0], w.id)
	if len(r.body) <= copiedBytes {
		w.buffer = append(w.buffer, r.body...)
		w.write(w.buffer)
		return
	}
	w.write(w.buffer)
	w.write(r.body)
}

func (w *writer) write(b []byte) {
	if w.err == nil {
		_, w.err = w.file.Write(b)
		w.size += int64(len(b))
	}
}

func (w *writer) sync() {
	if w.err == nil && w.file != nil && w.synced < w.size {
		w.err, w.synced = w.file.Sync(), w.size
	}
}

// close closes the open segment, if there is one, without completing it.
func (w *writer) close() {
	if w.file == nil {
		return
	}
	if err := w.file.Close(); w.err == nil {
		w.err = err
	}
	w.file = nil
}
