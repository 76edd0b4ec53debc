package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// A string that does not fit into one command is written as a draft, which no client can read. The operation that brings its last
// bytes makes it the value of its key, without copying it. A draft counts toward the memory limit and the disk space as a value
// does. It does not move with its key to another partition, so its client then has to begin again.

const (
	// DraftUnitBytes divides the length of every [WriteDraft] but the last.
	DraftUnitBytes = table.ChunkBytes
	// draftTimeout is how long a draft lives without a write, in milliseconds.
	draftTimeout = 30_000
)

// A draft is the beginning of a key's next value.
type draft struct {
	id        uint64 // the stamp of its first write
	db        uint8
	key       []byte
	writtenAt int64    // the store's clock at its last write
	chunks    [][]byte // never changed, so a snapshot can share them
}

func (d *draft) length() int { return len(d.chunks) * DraftUnitBytes }

func (d *draft) bytes() int { return len(d.key) + d.length() }

// drafts holds the drafts of a store.
type drafts struct {
	list  []*draft // in the order of their last writes
	bytes int
}

func (ds *drafts) add(d *draft) {
	ds.list = append(ds.list, d)
	ds.bytes += d.bytes()
}

func (ds *drafts) remove(i int) *draft {
	d := ds.list[i]
	ds.list = slices.Delete(ds.list, i, i+1)
	ds.bytes -= d.bytes()
	return d
}

// take removes and returns the draft that an operation names, or nil.
func (ds *drafts) take(o *Op) *draft {
	i := slices.IndexFunc(ds.list, func(d *draft) bool { return d.id == o.draftID() && d.db == o.DB && bytes.Equal(d.key, o.Key) })
	if i < 0 {
		return nil
	}
	return ds.remove(i)
}

// expire drops the drafts whose clients have fallen silent. A time far ahead of the clock comes from a wrong clock, and must not
// keep its draft alive.
func (ds *drafts) expire(clock int64) {
	for len(ds.list) > 0 && max(clock-ds.list[0].writtenAt, ds.list[0].writtenAt-clock) > draftTimeout {
		ds.remove(0)
	}
}

// due is [Store.Due] for drafts.
func (ds *drafts) due() uint64 {
	if len(ds.list) == 0 {
		return 0
	}
	return uint64(min(ds.list[0].writtenAt+draftTimeout, maxClock-1)+1) * millisecond
}

// WriteDraftOp returns the [WriteDraft] for the bytes at an offset of a value with the given total length. The draft's ID is zero at
// offset 0.
func WriteDraftOp(key []byte, id uint64, b []byte, offset, length int64) Op {
	return Op{Kind: WriteDraft, Key: key, Version: id, Value: b, Offset: offset, Until: length}
}

// DropDraftOp returns the [DropDraft] for a draft.
func DropDraftOp(key []byte, id uint64) Op { return Op{Kind: DropDraft, Key: key, Version: id} }

func (o *Op) draftID() uint64 { return o.Version }

// draftPosition returns the offset of a [WriteDraft], and the length of the whole value.
func (o *Op) draftPosition() (offset, length int) { return int(o.Offset), int(o.Until) }

// DraftID returns the ID in the result of a [WriteDraft].
func (r *Result) DraftID() uint64 { return uint64(r.Number) }

var errDraft = errors.New("kv: a write to a draft must be a command of its own, lie within a value of at most 512 MiB, " +
	"and be a multiple of 64 KiB unless it is the last")

func (o *Op) isValidDraftWrite() bool {
	if o.Offset < 0 || o.Offset > o.Until || o.Until > MaxLongBytes {
		return false
	}
	size, left := int64(len(o.Value)), o.Until-o.Offset
	return size == left || (size > 0 && size < left && size%DraftUnitBytes == 0)
}

// writeDraft runs a [WriteDraft]. It cannot be undone, so it checks the memory limit first.
func (s *Store) writeDraft(o *Op) Result {
	d := s.drafts.take(o)
	offset, length := o.draftPosition()
	if offset == 0 {
		d = &draft{id: s.stamp, db: o.DB, key: bytes.Clone(o.Key)}
	}
	if d == nil || d.length() != offset {
		return Result{Code: Mismatch}
	}
	old := s.inspect(o.Key)
	if !s.fitsBeside(old, length) {
		return Result{Code: OutOfMemory}
	}
	for chunk := range slices.Chunk(o.Value, DraftUnitBytes) {
		s.copied(len(chunk))
		d.chunks = append(d.chunks, bytes.Clone(chunk))
	}
	if offset+len(o.Value) < length {
		d.writtenAt = s.clock
		s.drafts.add(d)
		return Result{Code: OK, Number: int64(d.id), Version: s.versionOf(old)}
	}
	var value table.Value
	if len(d.chunks) > 0 {
		value = table.ChunksValue(d.chunks)
	}
	s.set(o.Key, s.find(o.Key), value, 0)
	s.notify("set", o.Key)
	return Result{Code: OK, Number: int64(d.id), Version: s.stamp}
}

// fitsBeside reports whether a draft of some length can fit under the memory limit, beside the record that it replaces, which may
// be nil. Otherwise the draft would fill its nodes in vain, or evict the old value.
func (s *Store) fitsBeside(old *table.Record, length int) bool {
	if s.memoryLimit.bytes == 0 {
		return true
	}
	if s.eviction.setting.Policy == eviction.None {
		length += s.MemoryBytes()
	} else if old != nil {
		length += old.MemoryBytes()
	}
	return length <= s.memoryLimit.bytes
}

// snapshotParts returns the items of the draft section, one for each chunk. The parts stay valid while the store changes.
func (ds *drafts) snapshotParts() (parts [][]byte) {
	for _, d := range ds.list {
		header := appendWords([]byte{draftSection, 1, d.db}, d.id)
		header = appendSized(binary.AppendUvarint(header, uint64(d.writtenAt)), d.key)
		for _, chunk := range d.chunks {
			parts = append(parts, header, chunk)
			header = []byte{draftSection, 0}
		}
	}
	return parts
}

func (l *Loader) takeDraftChunk(r *stateReader) {
	var d *draft
	if r.uvarint(1) == 1 {
		d = &draft{db: uint8(r.uvarint(Databases - 1)), id: r.fixed64(), writtenAt: int64(r.uvarint(maxClock))}
		d.key = bytes.Clone(r.sized(MaxKeyBytes))
	}
	chunk, ds := r.bytes(DraftUnitBytes), &l.store.drafts
	switch {
	case !r.whole():
	case l.store.level < SafetyLevel || (d == nil && len(ds.list) == 0):
		l.fail("it has a misplaced draft")
	default:
		if d == nil {
			d = ds.remove(len(ds.list) - 1)
		}
		d.chunks = append(d.chunks, bytes.Clone(chunk))
		ds.add(d)
	}
}
