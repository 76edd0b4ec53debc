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
	buffer     *strings.Builder
	addedBytes int // how much the block's page will grow when the tail is stored
}

// minTailStreamBytes is the size from which a stream gets a tail. The buffer would be a large part of a smaller stream.
const minTailStreamBytes = 16 * MaxBlockBytes

// extendLastBlock adds an encoded entry to b, which is the last block and has room for it.
func (s *Stream) extendLastBlock(b block, entry string) {
	b.count++
	if s.pageBytes() < minTailStreamBytes {
		s.putBlock(s.tree.Len()-1, s.tree.Len(), b, entry)
		return
	}
	s.tree.splice(0, 0, "") // panics if the stream is frozen
	t := &s.tail
	if t.buffer == nil || t.buffer.Len() != len(b.entries) { // a command that was rolled back has appended to it
		t.buffer = new(strings.Builder)
		t.buffer.Grow(MaxBlockBytes)
		t.buffer.WriteString(b.entries)
	}
	t.buffer.WriteString(entry)
	t.count, t.entries = b.count, t.buffer.String()
	t.addedBytes += sizedBytes(b.valueBytes()+len(entry)) - sizedBytes(b.valueBytes())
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
