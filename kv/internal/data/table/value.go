package table

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/raft/field"
)

// ChunkBytes is the size of the chunks in which a long value is kept. Changing a long value at any position copies
// about this much.
const ChunkBytes = 64 << 10

// A Value is a string, kept in chunks, or a collection. Bytes that anything else refers to are never changed: a change
// replaces chunks or appends to them. So a chunk can still be read up to the length it had, for example by a snapshot.
// patch.go describes the chunks that are changed in place.
type Value struct {
	body *body         // nil for a string of one chunk that was never private
	last compact.Bytes // the last chunk, empty only if the string is; it may have spare capacity. See also packedBodies.
}

// zeros is the chunk that all gaps share.
var zeros [ChunkBytes]byte

// A body holds the fields that most values do not need.
type body struct {
	typ   collection.Type  // None for a string
	shape collection.Shape // zero unless the collection is packed

	*chunks // nil for a collection

	// A collection that cannot be packed.
	collection          collection.Collection // sealed
	fields              fieldDeadlines        // for a hash
	bytes, encodedBytes int                   // its sizes, which a table needs several times for each change
}

type chunks struct {
	full    [][]byte // all chunks of a string but the last, ChunkBytes each
	private privateChunks
}

// packedBodies holds the body that all packed collections of a shape share. Their values carry the page in place of a last
// chunk, so a small collection takes one allocation, as a short string does.
var packedBodies = func() (bodies [collection.Shapes]body) {
	for shape := range collection.Shapes {
		bodies[shape] = body{typ: shape.With("").Type(), shape: shape}
	}
	return bodies
}()

func chunksBody(full [][]byte, private privateChunks) *body {
	return &body{chunks: &chunks{full, private}}
}

func (v *Value) hasChunks() bool { return v.body != nil && v.body.chunks != nil }

// ChunksValue returns the string of some chunks, which it keeps. All but the last have ChunkBytes, and none is empty.
func ChunksValue(all [][]byte) Value {
	last := len(all) - 1
	v := ChunkValue(slices.Clip(all[last]))
	if last > 0 {
		v.body = chunksBody(all[:last], nil)
	}
	return v
}

// ChunkValue returns the string of one chunk, which it keeps.
func ChunkValue(chunk []byte) Value { return Value{last: compact.Of(chunk)} }

// CollectionValue seals c and returns it as a value.
func CollectionValue(c collection.Collection) Value {
	collection.Seal(c)
	if packed, ok := collection.Pack(c); ok {
		shape, page := packed.Split()
		return Value{&packedBodies[shape], compact.Carrying(page)}
	}
	b := &body{typ: c.Type(), collection: c, bytes: c.Bytes(), encodedBytes: collection.EncodedBytes(c)}
	if h, ok := c.(*collection.Hash); ok { // it may be a view
		b.collection, b.fields = h.AsOf(0), fieldDeadlines{h.FirstDeadline(), h.FinalDeadline()}
	}
	return Value{body: b}
}

// Packed returns the collection of v, if that is packed.
func (v *Value) Packed() (p collection.Packed, ok bool) {
	if v.body == nil || v.body.shape == 0 {
		return p, false
	}
	return v.body.shape.With(v.last.Carried()), true
}

// fieldDeadlines summarizes a hash. Unlike the hash, it stays valid while a command overwrites the hash.
type fieldDeadlines struct {
	first int64 // zero: no field expires
	final int64 // zero: some field never expires
}

func (v *Value) fieldDeadlines() fieldDeadlines {
	if v.body == nil {
		return fieldDeadlines{}
	}
	return v.body.fields
}

// FirstFieldDeadline returns the earliest deadline of a field if v is a hash that has one, and otherwise zero.
func (v *Value) FirstFieldDeadline() int64 { return v.fieldDeadlines().first }

// ExpiringHash returns the hash of a value that has a [Value.FirstFieldDeadline].
func (v *Value) ExpiringHash() *collection.Hash { return v.body.collection.(*collection.Hash) }

// An Identity is equal for the values that come from one call of [CollectionValue]. Packed collections of one shape also
// share an identity.
type Identity struct{ body *body }

// Identity returns the identity of a collection's value.
func (v *Value) Identity() Identity { return Identity{v.body} }

// IsShort reports whether v is a string of one chunk that was never private. It is faster than the other tests of a value's type.
func (v *Value) IsShort() bool { return v.body == nil }

// Collection returns the collection, or nil for a string.
func (v *Value) Collection() collection.Collection {
	if v.body == nil {
		return nil
	}
	if packed, ok := v.Packed(); ok {
		return packed.Unpack()
	}
	return v.body.collection
}

// Type returns the type of the collection, or [collection.None] for a string.
func (v *Value) Type() collection.Type {
	if v.body == nil {
		return collection.None
	}
	return v.body.typ
}

// IsCollection reports whether v is not a string.
func (v *Value) IsCollection() bool { return v.Type() != collection.None }

// IsStream reports whether v is a stream.
func (v *Value) IsStream() bool { return v.Type() == collection.StreamType }

// collectionBytes returns the [collection.Collection.Bytes] of a collection.
func (v *Value) collectionBytes() int {
	if packed, ok := v.Packed(); ok {
		return packed.Bytes()
	}
	return v.body.bytes
}

// encodedCollectionBytes returns the [collection.EncodedBytes] of a collection.
func (v *Value) encodedCollectionBytes() int {
	if packed, ok := v.Packed(); ok {
		return packed.EncodedBytes()
	}
	return v.body.encodedBytes
}

// NewValue returns a value that holds a copy of b. It calls copied for each full chunk.
func NewValue(b []byte, copied func(bytes int)) (v Value) {
	for ; len(b) > ChunkBytes; b = b[ChunkBytes:] {
		if copied != nil {
			copied(ChunkBytes)
		}
		v.last = compact.Of(bytes.Clone(b[:ChunkBytes]))
		v.seal()
	}
	if len(b) > 0 {
		v.last = compact.Of(slices.Clip(bytes.Clone(b))) // unlike make, this does not clear the memory first
	}
	return v
}

// Len returns the length of the string, or zero for a collection.
func (v *Value) Len() int { return v.ChunkCount()*ChunkBytes + v.last.Len() }

// ChunkCount returns how many chunks there are before the last.
func (v *Value) ChunkCount() int {
	if !v.hasChunks() {
		return 0
	}
	return len(v.body.full)
}

// Chunk returns chunk i, which is valid until v changes. The last chunk has the index [Value.ChunkCount].
func (v *Value) Chunk(i int) []byte {
	if i < v.ChunkCount() {
		return v.body.full[i]
	}
	return v.last.Slice()
}

// LastChunk returns the last chunk, which is the whole string if [Value.IsShort].
func (v *Value) LastChunk() []byte { return v.last.Slice() }

// AppendChunks appends all chunks of a string to a list. They stay valid while v changes.
func (v *Value) AppendChunks(list [][]byte) [][]byte {
	v.share()
	if v.ChunkCount() > 0 {
		list = append(list, v.body.full...)
	}
	return append(list, v.last.Slice())
}

// append appends a copy of b, and reserves space in the last chunk for the bytes expected to follow (more). The
// capacity grows by a fifth, so that the chunk is not copied on every append. The memory limit does not count spare capacity.
func (v *Value) append(b []byte, more int) {
	for len(b) > 0 {
		if v.last.Len() == ChunkBytes {
			v.seal()
		}
		last := v.last.Slice()
		n := min(len(b), ChunkBytes-len(last))
		if len(last)+n > cap(last) {
			capacity := len(last) + max(len(b)+more, v.Len()/5)
			last = append(slices.Grow([]byte(nil), min(capacity, ChunkBytes)), last...)
			if v.hasChunks() {
				delete(v.body.private, v.ChunkCount()) // it would keep the old chunk in memory
			}
		}
		v.last = compact.Of(append(last, b[:n]...))
		b = b[n:]
	}
}

// overwrite writes a copy of b at a position. A value that is too short grows, and is padded with zeros up to that
// position. Existing chunks are replaced by copies rather than changed.
func (v *Value) overwrite(at int, b []byte) {
	for gap := at - v.Len(); gap > 0; gap = at - v.Len() {
		if v.last.Len() == ChunkBytes {
			v.seal()
		}
		if v.last.Len() == 0 && gap >= ChunkBytes {
			v.last = compact.Of(zeros[:])
		} else {
			n := min(gap, ChunkBytes-v.last.Len())
			v.append(zeros[:n], gap-n+len(b))
		}
	}
	for at < v.Len() && len(b) > 0 {
		i, start := at/ChunkBytes, at%ChunkBytes
		chunk := bytes.Clone(v.Chunk(i))
		n := copy(chunk[start:], b)
		if i < v.ChunkCount() {
			v.body.full[i] = chunk
		} else {
			v.last = compact.Of(chunk)
		}
		at, b = at+n, b[n:]
	}
	v.append(b, 0)
}

// seal begins a new last chunk.
func (v *Value) seal() {
	if v.body == nil {
		v.body = chunksBody(nil, nil)
	}
	v.body.full = append(v.body.full, v.last.Slice())
	v.last = compact.Bytes{}
}

// frozen returns a copy of v that later changes to v do not affect.
func (v *Value) frozen() Value {
	v.FreezeCollection()
	if !v.hasChunks() {
		return *v
	}
	v.share()
	return Value{chunksBody(slices.Clone(v.body.full), nil), v.last}
}

// Clone returns a value for another key or another store. Both values share their memory until one is changed.
func (v *Value) Clone() Value {
	c := v.frozen()
	if !c.IsCollection() {
		c.last = compact.Of(slices.Clip(c.last.Slice())) // the unused capacity belongs to the original
	}
	return c
}

// Slice returns the bytes from one position to another, never nil. The caller must not change them. It calls
// copied for each chunk that it has to copy.
func (v *Value) Slice(from, to int, copied func(bytes int)) []byte {
	if v.hasChunks() && from/ChunkBytes == (to-1)/ChunkBytes {
		return bytes.Clone(v.View(from, to, nil))
	}
	return v.View(from, to, copied)
}

// View is like [Value.Slice], but the bytes are valid only until v changes.
func (v *Value) View(from, to int, copied func(bytes int)) []byte {
	if from == to {
		return []byte{}
	}
	first, last := from/ChunkBytes, (to-1)/ChunkBytes
	if first == last {
		start := first * ChunkBytes
		return v.Chunk(first)[from-start : to-start : to-start]
	}
	b := field.MakeLong(to - from)
	for i := first; i <= last; i++ {
		if copied != nil {
			copied(ChunkBytes)
		}
		start := i * ChunkBytes
		b = append(b, v.Chunk(i)[max(from-start, 0):min(to-start, ChunkBytes)]...)
	}
	return b
}

// Bytes returns all of v, as [Value.Slice] does.
func (v *Value) Bytes() []byte { return v.Slice(0, v.Len(), nil) }

// Equal reports whether the string consists of the given bytes.
func (v *Value) Equal(b []byte) bool {
	if v.Len() != len(b) {
		return false
	}
	for i := range v.ChunkCount() {
		if !bytes.Equal(v.Chunk(i), b[:ChunkBytes]) {
			return false
		}
		b = b[ChunkBytes:]
	}
	return bytes.Equal(v.last.Slice(), b)
}

// FreezeCollection keeps later commands from changing the collection of v in place, if it has one.
func (v *Value) FreezeCollection() {
	if v.body != nil && v.body.collection != nil {
		v.body.collection.Freeze()
	}
}
