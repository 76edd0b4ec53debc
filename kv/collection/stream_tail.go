package collection

import "strings"

// A tail holds the current entries of a stream's last block, while the tree keeps an older version of that block. Pages
// are immutable, so adding each entry to the tree would copy the whole block each time. A tail exists only in memory,
// and affects no result. The zero value means that there is no tail.
type tail struct {
	count   int
	entries string
	// buffer begins with the bytes of the field entries. Earlier versions of the stream share it, so it is only
	// appended to. It may be nil.
	buffer     *tailBuffer
	addedBytes int // how much the block's page will grow when the tail is stored
}

// A tailBuffer collects the entries of one block. It also holds the parts of the block that never change, so that adding an
// entry need not read the tree.
type tailBuffer struct {
	strings.Builder
	base  StreamID
	names string
}

// minTailStreamBytes is the size from which a stream gets a tail. The buffer would be a large part of a smaller stream.
const minTailStreamBytes = 4 * MaxBlockBytes

// lastBlock returns the last block of a stream that has entries.
func (s *Stream) lastBlock() block {
	if t := &s.tail; t.buffer != nil {
		return block{t.buffer.base, t.count, t.buffer.names, t.entries}
	}
	return s.blockAt(s.tree.Len() - 1)
}

// extendLastBlock adds an entry to b, which is the last block and has space for it.
func (s *Stream) extendLastBlock(b block, id StreamID, fields [][]byte) {
	b.count++
	if s.pageBytes() < minTailStreamBytes {
		s.putBlock(s.tree.Len()-1, s.tree.Len(), b, b.encode(id, fields))
		return
	}
	s.tree.mustBeChangeable()
	t, before := &s.tail, b.valueBytes()
	if t.buffer == nil || t.buffer.Len() != len(b.entries) { // a command that was rolled back has appended to it
		t.buffer = &tailBuffer{base: b.base, names: b.names}
		t.buffer.Grow(MaxBlockBytes)
		t.buffer.WriteString(b.entries)
	}
	b.write(&t.buffer.Builder, id, fields)
	b.entries = t.buffer.String()
	t.count, t.entries = b.count, b.entries
	t.addedBytes += sizedBytes(b.valueBytes()) - sizedBytes(before)
}

// storeTail moves the tail into the tree. It is called before another block follows the last block.
func (s *Stream) storeTail() {
	end := s.tree.Len()
	if s.tail.count > 0 {
		s.putBlock(end-1, end, s.blockAt(end-1), "")
	}
}

// inTail reports whether the tail replaces the element at a position.
func (s *Stream) inTail(i int) bool { return s.tail.count > 0 && i == s.tree.Len()-1 }

// pageBytes returns the length that all pages would have without a tail.
func (s *Stream) pageBytes() int { return s.tree.root.bytes + s.tail.addedBytes }
