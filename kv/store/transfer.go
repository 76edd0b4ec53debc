package store

import (
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/raft/field"
)

// A value travels between partitions as its expiry and its type, followed by the bytes of a string or by the elements
// of a collection. Numbers, types and elements are encoded as in a snapshot.

// export runs an [Export] on the record at its key, which may be nil.
func (s *Store) export(r *table.Record) Result {
	if r == nil {
		return Result{Code: Absent}
	}
	copied := *r
	copied.Value = withKeptVersion(r.Value, 0) // a version would differ between the attempts of a round
	encoded, fits := encodeValue(&copied, s.env.ReplyBytes, s.pacer)
	if !fits {
		return Result{Code: TooLarge}
	}
	return Result{Code: OK, Value: encoded, Version: s.versionOf(r)}
}

// encodeValue returns the value of r with its expiry, unless that takes more than limit bytes.
func encodeValue(r *table.Record, limit int, p pacer) (b []byte, fits bool) {
	return encodeValueIn(nil, r, limit, p)
}

// encodeValueIn is encodeValue, but reuses the memory of a buffer.
func encodeValueIn(buffer []byte, r *table.Record, limit int, p pacer) (b []byte, fits bool) {
	b = binary.AppendUvarint(buffer[:0], uint64(r.Expires))
	c := collection.Encoded(r.Value.Collection())
	if c == nil {
		if len(b)+1+r.Value.Len() > limit {
			return nil, false
		}
		b = field.GrowLong(append(b, byte(collection.None)), r.Value.Len(), nil)
		for i := range r.Value.ChunkCount() + 1 {
			b = field.AppendLong(b, r.Value.Chunk(i), p.copied)
		}
		return b, true
	}
	b = append(b, byte(c.Type()))
	for name, value := range c.Elements(0) {
		size := 2*binary.MaxVarintLen32 + len(name) + len(value)
		p.pace(2)
		if len(b)+size > limit {
			return nil, false
		}
		if cap(b)-len(b) < size {
			b = field.GrowLong(b, max(size, len(b)/2), p.copied)
		}
		b = field.AppendLong(binary.AppendUvarint(b, uint64(len(name))), name, p.copied)
		b = field.AppendLong(binary.AppendUvarint(b, uint64(len(value))), value, p.copied)
	}
	return b, true
}

// importOp returns the [Import] of an encoded value.
func importOp(db uint8, key, encoded []byte) Op {
	return Op{Kind: Import, DB: db, Key: key, Args: chunksOf(encoded)}
}

// importValue runs an [Import] on the record at its key, which may be nil.
func (s *Store) importValue(o *Op, old *table.Record) Result {
	v, expires, ok := decodeValue(o.imported(s.pacer), s.pacer)
	if !ok {
		return Result{Code: Internal}
	}
	s.set(o.Key, old, v, expires)
	if old != nil && (o.event() == "rename_to" || o.event() == "copy_to") { // as in [redisKeyspace.CopyTo]
		s.notify("new", o.Key)
	}
	s.notify(o.event(), o.Key)
	return Result{Code: OK, Version: s.stamp}
}

// decodeValue is the inverse of encodeValue. It keeps nothing of b.
func decodeValue(b []byte, p pacer) (v table.Value, expires int64, ok bool) {
	r := stateReader{rest: b}
	expires, kind := int64(r.uvarint(math.MaxInt64)), collection.Type(r.uvarint(uint64(lastType(Level))))
	if !r.whole() || (kind != collection.None && len(r.rest) == 0) {
		return v, 0, false
	}
	if kind == collection.None {
		return table.NewValue(r.rest, p.copied), expires, true
	}
	var elements collection.Loader
	for elements.Begin(kind); len(r.rest) > 0; {
		name, content := r.sized(MaxLargeValueBytes), r.sized(MaxLargeValueBytes)
		p.copied(4*bytesPerStep + len(name) + len(content))
		if !r.whole() || !elements.Add(name, content) {
			return v, 0, false
		}
	}
	c := elements.End()
	if c == nil {
		return v, 0, false
	}
	return table.CollectionValue(c), expires, true
}
