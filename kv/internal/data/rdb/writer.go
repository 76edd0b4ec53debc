package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/raft/field"
)

// bufferBytes is the size of the buffers of a [Writer] and a [Reader].
const bufferBytes = 256 << 10

// A Writer writes an RDB file. After a failed write it discards everything, and [Writer.Close] returns the error.
type Writer struct {
	e  encoder
	db int // the selected database, or -1
}

// NewWriter begins a file with a provisional header. It buffers what it writes.
func NewWriter(w io.Writer) *Writer {
	buf := append(make([]byte, 0, bufferBytes), header(plainVersion)...)
	return &Writer{e: encoder{to: w, buf: buf, version: plainVersion}, db: -1}
}

func header(version int) []byte { return fmt.Appendf(nil, "REDIS%04d", version) }

// Aux writes an auxiliary field, such as ctime.
func (w *Writer) Aux(name, value string) {
	w.e.byte(opAux)
	w.e.string(name)
	w.e.string(value)
}

// Key writes a key that expires at a millisecond of Unix time, or never if that is zero. Databases may come in any
// order. It leaves out the fields that a view of a hash hides, and the key if its collection is empty.
func (w *Writer) Key(db uint8, key string, expiresAt int64, v Value) {
	e := &w.e
	if e.err != nil || (v.Collection != nil && v.Collection.Len() == 0) {
		return
	}
	if int(db) != w.db {
		w.db = int(db)
		e.byte(opSelect)
		e.length(uint64(db))
	}
	if expiresAt != 0 {
		e.byte(opExpiry)
		e.fixed(uint64(expiresAt))
	}
	e.value(&key, v)
}

// Version returns the lowest version of the format that holds what was written so far.
func (w *Writer) Version() int { return w.e.version }

// Err returns the error of the first write that has failed.
func (w *Writer) Err() error { return w.e.err }

// Close ends the file and returns its final header, with which the caller must overwrite the first nine bytes. The
// checksum already accounts for that.
func (w *Writer) Close() (final []byte, err error) {
	e := &w.e
	e.byte(opEnd)
	e.flush()
	final = header(e.version)
	// The checksum is linear, so it can be corrected for the changed header without reading the file again.
	change := checksum(0, header(plainVersion)) ^ checksum(0, final)
	e.fixed(e.sum ^ checksumZeros(change, e.flushed-headerBytes))
	e.flush()
	return final, e.err
}

// An encoder writes values to a file or appends them to a payload.
type encoder struct {
	buf     []byte
	version int
	meter   Meter

	to      io.Writer // nil for a payload, which stays in buf
	flushed int64
	sum     uint64
	err     error

	scratch []byte // a field name, or the listpack of a stream
}

func (e *encoder) flush() {
	if e.err == nil {
		e.sum = checksum(e.sum, e.buf)
		_, e.err = e.to.Write(e.buf)
	}
	e.flushed += int64(len(e.buf))
	e.buf = e.buf[:0]
}

// reserve ensures that the buffer can take a few bytes.
func (e *encoder) reserve(n int) {
	switch {
	case cap(e.buf)-len(e.buf) >= n:
	case e.to != nil:
		e.flush()
	default:
		e.buf = field.GrowLong(e.buf, n, e.meter.Copied)
	}
}

func write[S string | []byte](e *encoder, s S) {
	if e.to == nil {
		if e.meter.Grow != nil {
			e.meter.Grow(len(e.buf) + len(s))
		}
		e.buf = field.AppendLong(e.buf, s, e.meter.Copied)
		return
	}
	for free := cap(e.buf) - len(e.buf); len(s) > free; free = cap(e.buf) {
		e.buf, s = append(e.buf, s[:free]...), s[free:]
		e.flush()
	}
	e.buf = append(e.buf, s...)
}

func (e *encoder) byte(b byte) {
	e.reserve(1)
	e.buf = append(e.buf, b)
}

func (e *encoder) fixed(n uint64) {
	e.reserve(8)
	e.buf = binary.LittleEndian.AppendUint64(e.buf, n)
}

func (e *encoder) length(n uint64) {
	e.reserve(9)
	switch {
	case n < 1<<6:
		e.buf = append(e.buf, byte(n))
	case n < 1<<14:
		e.buf = binary.BigEndian.AppendUint16(e.buf, 1<<14|uint16(n))
	case n <= math.MaxUint32:
		e.buf = binary.BigEndian.AppendUint32(append(e.buf, length32), uint32(n))
	default:
		e.buf = binary.BigEndian.AppendUint64(append(e.buf, length64), n)
	}
}

func (e *encoder) count(n int) { e.length(uint64(n)) }

func (e *encoder) string(s string) {
	e.count(len(s))
	write(e, s)
}

// begin writes a type, and the key unless that is nil.
func (e *encoder) begin(typ byte, version int, key *string) {
	e.version = max(e.version, version)
	e.byte(typ)
	if key != nil {
		e.string(*key)
	}
}

// value writes a value with its type and its key, which is nil in a payload.
func (e *encoder) value(key *string, v Value) {
	switch c := v.Collection.(type) {
	case nil:
		size := 0
		for _, chunk := range v.Chunks {
			size += len(chunk)
		}
		e.begin(typeString, plainVersion, key)
		e.count(size)
		for _, chunk := range v.Chunks {
			write(e, chunk)
		}
	case *collection.List:
		e.begin(typeList, plainVersion, key)
		e.elements(c)
	case *collection.Set:
		e.begin(typeSet, plainVersion, key)
		e.elements(c)
	case *collection.SortedSet:
		e.begin(typeSortedSet, plainVersion, key)
		e.elements(c)
	case *collection.Hash:
		e.hash(key, c)
	case *collection.Stream:
		e.begin(typeStream2, streamVersion, key)
		e.stream(c)
	default:
		panic("rdb: a collection has an unknown type")
	}
}

// elements writes a collection in which nothing expires.
func (e *encoder) elements(c collection.Collection) {
	e.count(c.Len())
	typ := c.Type()
	for name, value := range c.Elements(0) {
		e.meter.passed(1)
		e.string(name)
		switch typ {
		case collection.HashType:
			e.string(value)
		case collection.SortedSetType:
			e.fixed(math.Float64bits(collection.Score(value)))
		}
	}
}

func (e *encoder) hash(key *string, h *collection.Hash) {
	first := h.FirstVisibleDeadline()
	if first == 0 {
		e.begin(typeHash, plainVersion, key)
		if h.Expired() > 0 {
			h = e.meter.Passed.Unexpired(h)
		}
		e.elements(h)
		return
	}
	e.begin(typeHashExpiry, fieldExpiryVersion, key)
	e.fixed(uint64(first))
	e.count(h.Len())
	for name, value := range h.Elements(0) {
		e.meter.passed(lookupCost)
		e.scratch = append(e.scratch[:0], name...)
		switch at := h.Deadline(e.scratch); {
		case at == 0:
			e.length(0)
		case at < first:
			continue // the field has expired
		default:
			e.length(uint64(at - first + 1))
		}
		e.string(name)
		e.string(value)
	}
}
