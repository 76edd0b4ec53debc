package table

import (
	"bytes"
	"slices"
)

// A bitmap gets many short writes, and copying a chunk for each would take most of their time. So the copy that the first
// write makes is private: later writes change it in place. Two rules keep that invisible:
//
//   - Whatever keeps the chunks of a value, such as a snapshot or a clone, ends their privacy.
//   - [Value.Slice] copies from any string that may have had a private chunk.

// privateChunks holds the first byte of each private chunk, by the chunk's index. The shallow copies of a value share it.
type privateChunks map[int]*byte

// A Patch can undo a write in place.
type Patch struct{ place, was []byte }

// Undo restores the bytes. Later patches of the string must have been undone.
func (p Patch) Undo() { copy(p.place, p.was) }

// Patch is [Table.Overwrite] within a private chunk. It also changes the shallow copies of the value, so an undoable write
// gets a patch. For any other position, it reports false and changes nothing.
func (t *Table) Patch(r *Record, at int, b []byte, undoable bool) (p Patch, ok bool) {
	v, i, start := &r.Value, at/ChunkBytes, at%ChunkBytes
	isInOneChunk := len(b) > 0 && at+len(b) <= v.Len() && start+len(b) <= ChunkBytes
	if !isInOneChunk || v.IsShort() || v.body.private[i] != &v.Chunk(i)[0] {
		return p, false
	}
	place := v.Chunk(i)[start : start+len(b)]
	if undoable {
		p = Patch{place, bytes.Clone(place)}
	}
	w := t.beginWrite(r)
	copy(place, b)
	t.endWrite(w)
	return p, true
}

// KeepPrivate makes the chunk at a position private. [Table.Overwrite] must just have replaced an existing byte there.
func (v *Value) KeepPrivate(at int) {
	i := at / ChunkBytes
	if v.body == nil {
		v.body = chunksBody(nil, nil)
	}
	if v.body.private == nil {
		v.body.private = privateChunks{}
	}
	v.body.private[i] = &v.Chunk(i)[0]
}

// share ends the privacy of all chunks.
func (v *Value) share() {
	if v.hasChunks() {
		clear(v.body.private)
	}
}

// Detach lets v be overwritten from a position on without affecting its shallow copies. It takes constant time if only the
// last chunk is affected.
func (v *Value) Detach(at int) {
	if at < v.ChunkCount()*ChunkBytes {
		v.body = chunksBody(slices.Clone(v.body.full), v.body.private)
	} else if v.body != nil {
		v.body = chunksBody(v.body.full, v.body.private)
	}
}
