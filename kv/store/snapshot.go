package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// The parts of an encoded state that [Snapshot] and [Loader] must agree about. The
// format is specified in docs/internals/storage-format.md, section "Captured state".
const (
	stateMagic       = "USTS"
	stateHeaderBytes = 4 + 4 + 8 + 8 + 8 + 8
	stateSumBytes    = 4
)

// ErrState means that the bytes are not a complete, intact state of a store.
var ErrState = errors.New("kv: damaged state")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Snapshot is the whole state of a store at one moment: keys, values, versions, sessions, stamp and hash. It is
// encoded piece by piece while the store keeps running. Before the store changes something that is not encoded yet, it
// saves the old content for the snapshot (copy on write). The same state always gives the same bytes, whatever happens
// in the meantime. docs/internals/storage-format.md specifies the format, and a [Loader] reads it.
//
// A snapshot must be used only by its store's goroutine.
type Snapshot struct {
	store    *Store // nil when nothing more is to be read from it
	sessions sessionSnapshot
	records  *recordSnapshot      // the records of database 0
	sections []section            // the sections that are not complete yet
	tables   [Tables]*table.Table // as they were numbered when it began

	buffer  []byte // encoded and not yet returned
	sum     uint32 // the checksum of everything written
	written bool   // everything has been encoded
}

// Snapshot returns the state as it is now. It takes the same time whatever the number of keys, unless most were
// deleted, and a few nanoseconds and 8 bytes for each session. A store has one snapshot at a time: the previous one
// must have been read to its end or closed.
func (s *Store) Snapshot() *Snapshot { return s.beginSnapshot(s.hash) }

// ComparableSnapshot is [Store.Snapshot] without the replies that sessions remember, and without [Store.Hash], which covers
// replies. Their text may depend on the release that has applied a command. Its bytes are equal in all sound replicas after
// the same entry. It must not be loaded.
func (s *Store) ComparableSnapshot() *Snapshot {
	c := s.beginSnapshot(0)
	c.sessions.omitsReplies = true
	return c
}

func (s *Store) beginSnapshot(hash uint64) *Snapshot {
	s.mustBeWhole()
	if s.snapshot != nil {
		panic("kv: a snapshot is begun and the one before it is not closed")
	}
	s.shrink() // nothing points into the tables now, and many deletions lead to a snapshot
	c := &Snapshot{store: s, sessions: s.sessions.startSnapshot(s.stamp), records: s.freezeTable(0), sections: s.sections()}
	c.tables = s.tables
	c.header(hash)
	s.snapshot, s.sessions.snapshot = c.records, &c.sessions
	return c
}

// freezeTable begins the snapshot of a database's records.
func (s *Store) freezeTable(db uint8) *recordSnapshot {
	return &recordSnapshot{stamp: s.stamp, typed: s.level >= TypesLevel, source: s.tables[db].Freeze(s.stamp)}
}

func (c *Snapshot) header(hash uint64) {
	b := make([]byte, 0, stateHeaderBytes)
	b = append(b, stateMagic...)
	b = binary.LittleEndian.AppendUint32(b, uint32(c.store.level))
	b = binary.LittleEndian.AppendUint64(b, c.store.stamp)
	b = binary.LittleEndian.AppendUint64(b, hash)
	b = binary.LittleEndian.AppendUint64(b, uint64(len(c.sessions.left)))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.tables[0].Len()))
	if c.records.typed {
		b = binary.LittleEndian.AppendUint64(b, uint64(c.store.clock))
		b = c.store.removals.AppendBuckets(b)
	}
	c.buffer = b
	c.sum = crc32.Checksum(b, castagnoli)
}

// Next returns the next piece, and whether more follow. Every piece but the last has limit bytes (at least one). After
// the last piece or Close, it returns nothing. The caller owns the piece.
func (c *Snapshot) Next(limit int) (piece []byte, more bool) { return c.AppendNext(nil, limit) }

// AppendNext is like [Snapshot.Next], but appends the piece to b.
func (c *Snapshot) AppendNext(b []byte, limit int) (piece []byte, more bool) {
	limit = max(limit, 1)
	if len(c.buffer) < limit && !c.written {
		c.fill(limit)
	}
	n := min(limit, len(c.buffer))
	piece = append(b, c.buffer[:n]...)
	if rest := c.buffer[n:]; len(rest) > limit { // the remainder of a long element or reply
		c.buffer = rest
	} else {
		c.buffer = c.buffer[:copy(c.buffer, rest)]
	}
	return piece, len(c.buffer) > 0 || !c.written
}

// PreservedBytes estimates the memory of the old values that only the snapshot still needs. The argument is the length of
// the commands that the store has applied since the snapshot began.
func (c *Snapshot) PreservedBytes(written int) int {
	if c.store == nil {
		return 0
	}
	own, shared, copied := 0, 0, written
	for _, t := range &c.tables {
		if t == nil {
			continue
		}
		p := t.Preserved()
		own, shared, copied = own+p.Own, shared+p.Shared, copied+p.Copied
		if !slices.Contains(c.store.tables[:], t) { // it was flushed, and new data takes its place
			shared += t.MemoryBytes()
		}
	}
	return own + min(shared, copied)
}

// Close discards what was not read. It does nothing after the last piece, or when it is called again.
func (c *Snapshot) Close() {
	c.release()
	c.buffer, c.written = nil, true
}

// release stops the store from saving old content for c.
func (c *Snapshot) release() {
	if c.store == nil {
		return
	}
	for _, t := range &c.tables {
		if t != nil {
			t.Thaw()
		}
	}
	c.store.snapshot, c.store.sessions.snapshot = nil, nil
	c.store, c.sessions, c.records = nil, sessionSnapshot{}, nil
	c.sections, c.tables = nil, [Tables]*table.Table{}
}

// fill encodes until the buffer has limit bytes or the state ends. It may exceed the limit by one chunk, element,
// packed collection or reply.
func (c *Snapshot) fill(limit int) {
	const usualRecordBytes = 256 // a guess that saves growing the buffer in small steps
	before := len(c.buffer)
	c.buffer = slices.Grow(c.buffer, min(limit-before, c.store.Len()*usualRecordBytes))
	b := c.sessions.appendTo(c.buffer, limit)
	b = c.records.appendTo(b, limit)
	b = c.appendSections(b, limit)
	c.sum = crc32.Update(c.sum, castagnoli, b[before:])
	if len(b) < limit {
		b = binary.LittleEndian.AppendUint32(b, c.sum)
		c.written = true
		c.release()
	}
	c.buffer = b
}

// A recordSnapshot is the part of a [Snapshot] that holds a database's records.
type recordSnapshot struct {
	stamp  uint64 // the stamp of the last command in the state
	source *table.Snapshot
	typed  bool     // records have a type and an expiry
	rest   [][]byte // the unwritten chunks of the last value
	// elements is the last value if it is a collection, and written is the number of its elements written so far.
	elements collection.Collection
	written  int
}

// appendTo writes records until b has limit bytes.
func (c *recordSnapshot) appendTo(b []byte, limit int) []byte {
	b = c.appendRest(b, limit)
	if len(b) >= limit {
		return b
	}
	c.source.Continue(func(r table.Record) bool {
		if len(b) >= limit {
			return false
		}
		b = c.appendRest(c.appendRecord(b, &r), limit)
		return true
	})
	return b
}

// appendRecord writes a record. A large collection, or a value of several chunks, is left for appendRest.
func (c *recordSnapshot) appendRecord(b []byte, r *table.Record) []byte {
	b = binary.AppendUvarint(b, uint64(len(r.Key)))
	b = append(b, r.Key...)
	b = binary.LittleEndian.AppendUint64(b, r.Version)
	if packed, ok := r.Value.Packed(); ok && c.typed {
		b = append(binary.AppendUvarint(b, uint64(r.Expires)), byte(packed.Type()))
		return packed.AppendEncoded(binary.AppendUvarint(b, uint64(packed.Len())))
	}
	kind := collection.None
	c.elements, c.written = collection.Encoded(r.Value.Collection()), 0
	if c.elements != nil {
		kind = c.elements.Type()
	}
	if c.typed {
		b = append(binary.AppendUvarint(b, uint64(r.Expires)), byte(kind))
	}
	if c.elements != nil {
		return binary.AppendUvarint(b, uint64(c.elements.Len()))
	}
	b = binary.AppendUvarint(b, uint64(r.Value.Len()))
	if r.Value.IsShort() {
		return append(b, r.Value.LastChunk()...)
	}
	c.rest = r.Value.AppendChunks(nil)
	return b
}

// appendRest writes what is left of the last value until b has limit bytes.
func (c *recordSnapshot) appendRest(b []byte, limit int) []byte {
	for len(c.rest) > 0 && len(b) < limit {
		b = append(b, c.rest[0]...)
		c.rest = c.rest[1:]
	}
	if c.elements != nil {
		return c.appendElements(b, limit)
	}
	return b
}

func (c *recordSnapshot) appendElements(b []byte, limit int) []byte {
	b, c.written = collection.AppendEncoded(b, c.elements, c.written, limit)
	if c.written == c.elements.Len() {
		c.elements = nil
	}
	return b
}

// A sessionSnapshot is the part of a [Snapshot] that holds the sessions.
type sessionSnapshot struct {
	stamp   uint64     // the stamp of the last command in the state
	left    []*session // the unwritten sessions, in the order of their last use
	begun   bool       // the first of them is partly written
	serials []uint64   // the serials of all its replies
	replies int        // how many of these replies have been started
	rest    [][]byte   // the unwritten part of the last reply

	omitsReplies bool // only the serials of the replies are written; the pieces of uploads stay
}

// startSnapshot returns the sessions as they are; none of them was used after stamp.
func (ss *sessions) startSnapshot(stamp uint64) sessionSnapshot {
	left := make([]*session, 0, len(ss.byKey))
	for place := ss.lru.Front(); place != nil; place = place.Next() {
		left = append(left, place.Value.(*session))
	}
	return sessionSnapshot{stamp: stamp, left: left}
}

// needs reports whether any part of s is still to be written. Sessions used after the snapshot began sort after all
// sessions in left.
func (c *sessionSnapshot) needs(s *session) bool {
	return len(c.left) > 0 && s.used >= c.left[0].used && s.used <= c.stamp
}

// appendTo writes sessions until b has limit bytes.
func (c *sessionSnapshot) appendTo(b []byte, limit int) []byte {
	for b = c.appendRest(b, limit); len(b) < limit && len(c.left) > 0; {
		s := c.left[0]
		if !c.begun {
			b = c.begin(b, s)
		}
		for ; c.replies < len(c.serials) && len(b) < limit; c.replies++ {
			serial := c.serials[c.replies]
			b = binary.AppendUvarint(b, serial-s.acked)
			if c.omitsReplies && !isPiece(s.replies[serial]) {
				continue
			}
			b = binary.AppendUvarint(b, uint64(s.replyBytes(serial)))
			c.rest = s.segments(serial)
			b = c.appendRest(b, limit)
		}
		if c.replies == len(c.serials) {
			c.left[0] = nil // it may be an old copy that is no longer needed
			c.begun, c.left = false, c.left[1:]
		}
	}
	return b
}

func (c *sessionSnapshot) appendRest(b []byte, limit int) []byte {
	for len(c.rest) > 0 && len(b) < limit {
		n := min(len(c.rest[0]), limit-len(b))
		b, c.rest[0] = append(b, c.rest[0][:n]...), c.rest[0][n:]
		if len(c.rest[0]) == 0 {
			c.rest = c.rest[1:]
		}
	}
	return b
}

// begin writes the part of s that precedes its replies.
func (c *sessionSnapshot) begin(b []byte, s *session) []byte {
	c.begun = true
	c.serials, c.replies = c.serials[:0], 0
	for serial := range s.replies { // any order: they are sorted next
		c.serials = append(c.serials, serial)
	}
	slices.Sort(c.serials)
	b = binary.LittleEndian.AppendUint64(b, s.key.id)
	b = binary.LittleEndian.AppendUint64(b, s.key.born)
	b = binary.LittleEndian.AppendUint64(b, s.used)
	b = binary.AppendUvarint(b, s.acked)
	return binary.AppendUvarint(b, uint64(len(c.serials)))
}
