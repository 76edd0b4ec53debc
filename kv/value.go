package kv

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/compact"
	"github.com/understudy-kv/understudy/raft/field"
)

// chunkBytes is the size of the chunks in which a long value is kept. Changing a long value at any position copies
// about this much.
const chunkBytes = 64 << 10

// A value is a string, kept in chunks, or a collection. Bytes that were written are never changed: a change replaces
// chunks or appends to them. So a chunk can still be read up to the length it had, for example by a snapshot.
type value struct {
	body *body         // nil for a string of one chunk
	last compact.Bytes // the last chunk, empty only if the string is; it may have room for more
}

// zeros is the chunk that all gaps share.
var zeros [chunkBytes]byte

// A body holds the fields that most values do not need.
type body struct {
	packed collection.Packed // a small collection
	*large                   // nil in that case
}

// A large is a string of several chunks, or a collection that cannot be packed.
type large struct {
	full       [][]byte              // all chunks but the last, chunkBytes each
	collection collection.Collection // sealed; nil for a string
	fields     fieldDeadlines        // for a hash
}

func chunksBody(full [][]byte) *body { return &body{large: &large{full: full}} }

// chunkValue returns the string of one chunk, which it keeps.
func chunkValue(chunk []byte) value { return value{last: compact.Of(chunk)} }

// collectionValue seals c and returns it as a value.
func collectionValue(c collection.Collection) value {
	collection.Seal(c)
	if packed, ok := collection.Pack(c); ok {
		return value{body: &body{packed: packed}}
	}
	if hash, ok := c.(*collection.Hash); ok {
		return hashValue(hash)
	}
	return value{body: &body{large: &large{collection: c}}}
}

// collection returns nil for a string.
func (v *value) collection() collection.Collection {
	switch {
	case v.body == nil:
		return nil
	case v.body.large == nil:
		return v.body.packed.Unpack()
	}
	return v.body.collection
}

func (v *value) kind() collection.Type {
	switch {
	case v.body == nil:
		return collection.None
	case v.body.large == nil || v.body.collection == nil:
		return v.body.packed.Type()
	}
	return v.body.collection.Type()
}

func (v *value) isCollection() bool { return v.kind() != collection.None }

func (v *value) isStream() bool { return v.kind() == collection.StreamType }

// collectionBytes returns the [collection.Collection.Bytes] of a collection.
func (v *value) collectionBytes() int {
	if v.body.large == nil {
		return v.body.packed.Bytes()
	}
	return v.body.collection.Bytes()
}

// encodedCollectionBytes returns the [collection.EncodedBytes] of a collection.
func (v *value) encodedCollectionBytes() int {
	if v.body.large == nil {
		return v.body.packed.EncodedBytes()
	}
	return collection.EncodedBytes(v.body.collection)
}

// newValue returns a value that holds a copy of b.
func newValue(b []byte, p pacer) (v value) {
	for ; len(b) > chunkBytes; b = b[chunkBytes:] {
		p.copied(chunkBytes)
		v.last = compact.Of(bytes.Clone(b[:chunkBytes]))
		v.seal()
	}
	if len(b) > 0 {
		v.last = compact.Of(slices.Clip(bytes.Clone(b))) // unlike make, this does not clear the memory first
	}
	return v
}

func (v *value) len() int { return v.chunkCount()*chunkBytes + v.last.Len() }

// chunkCount returns how many chunks there are before the last.
func (v *value) chunkCount() int {
	if v.body == nil || v.body.large == nil {
		return 0
	}
	return len(v.body.full)
}

// chunk returns chunk i. The last chunk has the index chunkCount.
func (v *value) chunk(i int) []byte {
	if i < v.chunkCount() {
		return v.body.full[i]
	}
	return v.last.Slice()
}

// append appends a copy of b, and reserves space in the last chunk for the bytes expected to follow (more). The
// last chunk's capacity doubles as it grows, so that it is not copied on every append.
func (v *value) append(b []byte, more int) {
	for len(b) > 0 {
		if v.last.Len() == chunkBytes {
			v.seal()
		}
		last := v.last.Slice()
		n := min(len(b), chunkBytes-len(last))
		if len(last)+n > cap(last) {
			room := max(len(last)+len(b)+more, 2*cap(last))
			last = append(make([]byte, 0, min(room, chunkBytes)), last...)
		}
		v.last = compact.Of(append(last, b[:n]...))
		b = b[n:]
	}
}

// overwrite writes a copy of b at a position. A value that is too short grows, and is padded with zeros up to that
// position. Existing chunks are replaced by copies rather than changed.
func (v *value) overwrite(at int, b []byte) {
	for gap := at - v.len(); gap > 0; gap = at - v.len() {
		if v.last.Len() == chunkBytes {
			v.seal()
		}
		if v.last.Len() == 0 && gap >= chunkBytes {
			v.last = compact.Of(zeros[:])
		} else {
			n := min(gap, chunkBytes-v.last.Len())
			v.append(zeros[:n], gap-n+len(b))
		}
	}
	for at < v.len() && len(b) > 0 {
		i, start := at/chunkBytes, at%chunkBytes
		chunk := bytes.Clone(v.chunk(i))
		n := copy(chunk[start:], b)
		if i < v.chunkCount() {
			v.body.full[i] = chunk
		} else {
			v.last = compact.Of(chunk)
		}
		at, b = at+n, b[n:]
	}
	v.append(b, 0)
}

// seal begins a new last chunk.
func (v *value) seal() {
	if v.body == nil {
		v.body = chunksBody(nil)
	}
	v.body.full = append(v.body.full, v.last.Slice())
	v.last = compact.Bytes{}
}

// frozen returns a copy of v that later changes to v do not affect.
func (v *value) frozen() value {
	v.freezeCollection()
	if v.chunkCount() == 0 {
		return *v
	}
	return value{chunksBody(slices.Clone(v.body.full)), v.last}
}

// clone returns a value for another key or another store. Both values share their memory until one is changed.
func (v *value) clone() value {
	c := v.frozen()
	c.last = compact.Of(slices.Clip(c.last.Slice())) // the spare capacity belongs to the original
	return c
}

// detach lets v be overwritten from a position on without affecting its shallow copies. Unlike frozen, it takes
// constant time if only the last chunk is affected.
func (v *value) detach(at int) {
	if at < v.chunkCount()*chunkBytes {
		*v = v.frozen()
	} else if v.body != nil {
		v.body = chunksBody(v.body.full)
	}
}

// slice returns the bytes from one position to another, never nil. The caller must not change them.
func (v *value) slice(from, to int, p pacer) []byte {
	if from == to {
		return []byte{}
	}
	first, last := from/chunkBytes, (to-1)/chunkBytes
	if first == last {
		start := first * chunkBytes
		return v.chunk(first)[from-start : to-start : to-start]
	}
	b := field.MakeLong(to - from)
	for i := first; i <= last; i++ {
		p.copied(chunkBytes)
		start := i * chunkBytes
		b = append(b, v.chunk(i)[max(from-start, 0):min(to-start, chunkBytes)]...)
	}
	return b
}

// bytes returns all of v, as slice does.
func (v *value) bytes() []byte { return v.slice(0, v.len(), nil) }

func (v *value) equal(b []byte) bool {
	if v.len() != len(b) {
		return false
	}
	for i := range v.chunkCount() {
		if !bytes.Equal(v.chunk(i), b[:chunkBytes]) {
			return false
		}
		b = b[chunkBytes:]
	}
	return bytes.Equal(v.last.Slice(), b)
}

// digest folds v into h.
func (v *value) digest(h uint64) uint64 {
	if c := collection.Encoded(v.collection()); c != nil {
		for name, value := range c.Elements(0) {
			h = mixBytes(mixBytes(h, []byte(name)), []byte(value))
		}
		return mix(h, uint64(c.Type()))
	}
	for i := range v.chunkCount() + 1 {
		h = mixBytes(h, v.chunk(i))
	}
	return h
}

// freezeCollection keeps later commands from changing the collection of v in place, if it has one.
func (v *value) freezeCollection() {
	if v.isCollection() && v.body.large != nil {
		v.body.collection.Freeze()
	}
}
