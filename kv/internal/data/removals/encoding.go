package removals

import (
	"encoding/binary"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A removal is the last version of a key (8 bytes), its origin (2), its database (1), its length (2) and the key. The origin
// is zero until the removal moves, and then one more than the partition in which it has happened.
type removal []byte

const originOffset, dbOffset, lengthOffset, headerBytes = 8, 10, 11, 13

func appendRemoval(b []byte, db uint8, key []byte, version uint64) []byte {
	b = append(binary.LittleEndian.AppendUint64(b, version), 0, 0, db)
	return append(binary.LittleEndian.AppendUint16(b, uint16(len(key))), key...)
}

func firstLength(b []byte) int {
	return headerBytes + int(binary.LittleEndian.Uint16(b[lengthOffset:]))
}
func firstRemoval(b []byte) removal { return b[:firstLength(b)] }

func (r removal) version() uint64 { return binary.LittleEndian.Uint64(r) }
func (r removal) db() uint8       { return r[dbOffset] }
func (r removal) key() []byte     { return r[headerBytes:] }

func (r removal) origin() (partition int, moved bool) {
	origin := int(binary.LittleEndian.Uint16(r[originOffset:]))
	return origin - 1, origin != 0
}

// leaving returns a copy of r that has an origin.
func (r removal) leaving(partition int) removal {
	r = slices.Clone(r)
	if _, moved := r.origin(); !moved {
		binary.LittleEndian.PutUint16(r[originOffset:], uint16(partition+1))
	}
	return r
}

// bytes returns what r counts toward a limit.
func (r removal) bytes() int { return linkBytes + len(r) }

func totalBytes(list []removal) (bytes int) {
	for _, r := range list {
		bytes += r.bytes()
	}
	return bytes
}

// MaxEncodedBytes limits the encoding of a [Set] or a [Transfer].
const MaxEncodedBytes = 2 * PartitionBytes

// The fields of the message Removals in docs/internals/wire.proto.
const (
	removalField = iota + 1
	changeField
	forgottenField
	swappedField
	swappedDBsField
	stampField
	knownSinceField
)

// AppendTo appends the encoding of t to b.
func (t Transfer) AppendTo(b []byte) []byte {
	for _, r := range t.removals {
		b = field.AppendElement(b, removalField, r)
	}
	b = field.AppendFixed64(t.history.appendTo(b), stampField, t.Stamp)
	return field.AppendFixed64(b, knownSinceField, t.KnownSince)
}

func (h *history) appendTo(b []byte) []byte {
	b = field.AppendUints(h.appendChanges(b), forgottenField, h.forgotten)
	b = field.AppendUints(b, swappedField, h.swapped)
	return field.AppendNumber(b, swappedDBsField, h.swappedDBs)
}

func (h *history) appendChanges(b []byte) []byte {
	for _, c := range h.changes {
		encoded := field.AppendBytes(nil, 1, c.before.AppendTo(nil))
		encoded = field.AppendFixed64(encoded, 2, c.began)
		encoded = field.AppendFixed64(encoded, 3, c.ended)
		b = field.AppendElement(b, changeField, encoded)
	}
	return b
}

// DecodeTransfer is the inverse of [Transfer.AppendTo]. The result aliases b.
func DecodeTransfer(b []byte) (t Transfer, ok bool) {
	t, ok = decode(b)
	lacksOrigin := func(r removal) bool {
		_, moved := r.origin()
		return !moved
	}
	return t, ok && !slices.ContainsFunc(t.removals, lacksOrigin)
}

func decode(b []byte) (t Transfer, ok bool) {
	if len(b) > MaxEncodedBytes {
		return t, false
	}
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case removalField:
			next := removal(r.Bytes())
			r.Check(next.isValid())
			t.removals = append(t.removals, next)
		case changeField:
			r.Check(len(t.history.changes) < maxChanges)
			t.history.changes = append(t.history.changes, readChange(&r))
		case forgottenField:
			t.history.forgotten = r.Uints(ring.Slots)
		case swappedField:
			t.history.swapped = r.Uints(ring.Slots)
		case swappedDBsField:
			t.history.swappedDBs = r.Uint()
		case stampField:
			t.Stamp = r.Fixed64()
		case knownSinceField:
			t.KnownSince = r.Fixed64()
		}
	}
	return t, !r.Failed()
}

func (r removal) isValid() bool {
	if len(r) < headerBytes || len(r) != firstLength(r) {
		return false
	}
	origin, _ := r.origin()
	return origin < ring.Slots && (r.db()&longKey == 0 || len(r.key()) >= slotBytes)
}

func readChange(outer *field.Reader) (c change) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			c.before = ring.ReadLayout(&r)
		case 2:
			c.began = r.Fixed64()
		case 3:
			c.ended = r.Fixed64()
		}
	}
	outer.Check(!r.Failed())
	return c
}

// EncodeRecent returns everything but the buckets. The result is empty if there is nothing else.
func (s *Set) EncodeRecent() []byte {
	b := make([]byte, 0, len(s.recent))
	for _, r := range s.all() {
		b = field.AppendElement(b, removalField, r)
	}
	return s.history.appendTo(b)
}

// LoadRecent is the inverse of [Set.EncodeRecent]. It keeps nothing of b.
func (s *Set) LoadRecent(b []byte) (ok bool) {
	t, ok := decode(b)
	if ok {
		s.replace(t.removals)
		s.history = t.history
	}
	return ok
}

// AppendBuckets writes the buckets that are in use, each preceded by its distance from the previous one, and then a zero.
func (s *Set) AppendBuckets(b []byte) []byte {
	for last, bucket := -1, 0; s.forgotten != nil && bucket < Buckets; bucket++ {
		if version := s.forgotten[bucket]; version != 0 {
			b = binary.LittleEndian.AppendUint64(binary.AppendUvarint(b, uint64(bucket-last)), version)
			last = bucket
		}
	}
	return append(b, 0)
}

// EncodedBytes estimates the space that the buckets and the recent removals take in a snapshot.
func (s *Set) EncodedBytes() int {
	const bucketBytes, tagBytes = 9, 2
	return bucketBytes*s.usedBuckets + len(s.recent) - (linkBytes-tagBytes)*s.count
}
