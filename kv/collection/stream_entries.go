package collection

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"strings"
)

// Consecutive entries of a stream share a block, which is one element. The block stores their field names once, and
// their IDs as deltas. Block boundaries are replicated state, so changing these limits needs a new feature level. The
// values are Redis's defaults.
const (
	// MaxBlockEntries is how many entries a block holds at most.
	MaxBlockEntries = 100
	// MaxBlockBytes limits a block of several entries.
	MaxBlockBytes = 4096
)

// A StreamEntry is an ID with a list of fields. It stays valid when its stream changes.
type StreamEntry struct {
	ID            StreamID
	names, values string // sequences of length-prefixed strings
}

// Len returns the number of fields.
func (e StreamEntry) Len() int { return countSized(e.names) }

// Fields yields the names and values in the order in which they were added.
func (e StreamEntry) Fields() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		names, values := decoder{rest: e.names}, decoder{rest: e.values}
		for names.rest != "" && yield(names.sized(), values.sized()) {
		}
	}
}

// HasNamesOf reports whether e has the same field names as other, in the same order.
func (e StreamEntry) HasNamesOf(other StreamEntry) bool { return e.names == other.names }

// countSized returns the number of length-prefixed strings in s, or -1 if s is malformed.
func countSized(s string) (n int) {
	d := decoder{rest: s}
	for ; d.rest != ""; n++ {
		d.sized()
	}
	if d.failed {
		return -1
	}
	return n
}

// A block is a decoded element of blockKind.
type block struct {
	base    StreamID // the ID of the block's first entry, which may have been removed since
	count   int
	names   string // the field names of that entry
	entries string
}

func decodeBlock(base StreamID, value string) (b block, ok bool) {
	d := decoder{rest: value}
	b = block{base: base, count: int(d.number()), names: d.sized()}
	b.entries = d.rest
	return b, !d.failed
}

// value is the inverse of [decodeBlock].
func (b block) value() string {
	return string(appendNumbers(nil, uint64(b.count), uint64(len(b.names)))) + b.names + b.entries
}

// valueBytes returns the length of [block.value]. The count takes one byte.
func (b block) valueBytes() int { return 1 + sizedBytes(len(b.names)) + len(b.entries) }

func (s *Stream) blockAt(i int) block {
	name, value := s.tree.At(i)
	d := decoder{rest: name[1:]}
	b, _ := decodeBlock(d.id(), value)
	if s.inTail(i) {
		b.count, b.entries = s.tail.count, s.tail.entries
	}
	return b
}

// next reads an entry of b.
func (b *block) next(d *decoder) StreamEntry {
	e := StreamEntry{ID: StreamID{b.base.Time + d.number(), d.number()}, names: b.names}
	if e.ID.Time == b.base.Time {
		e.ID.Sequence += b.base.Sequence
	}
	size := d.number()
	e.values = d.take(size >> 1)
	if size&1 != 0 {
		own := decoder{rest: e.values}
		e.names = own.sized()
		e.values = own.rest
	}
	return e
}

// seek returns how many entries of b come before id, and the encoding of the remaining entries.
func (b *block) seek(id StreamID) (before int, rest string) {
	for d := (decoder{rest: b.entries}); d.rest != ""; before++ {
		rest = d.rest
		if !b.next(&d).ID.Less(id) {
			return before, rest
		}
	}
	return before, ""
}

// checkBlock reports whether a block is well-formed, and counts its entries.
func checkBlock(base StreamID, value string) (entries int, ok bool) {
	b, ok := decodeBlock(base, value)
	d, last := decoder{rest: b.entries}, base
	for ; ok && d.rest != ""; entries++ {
		e := b.next(&d)
		ok = (last.Less(e.ID) || (entries == 0 && e.ID == base)) && e.Len() > 0 && e.Len() == countSized(e.values)
		last = e.ID
	}
	return entries, ok && d.done() && entries == b.count && entries > 0 && entries <= MaxBlockEntries
}

// putBlock replaces the elements at a range of positions with b. It appends the encoded entries in more to the block.
func (s *Stream) putBlock(from, to int, b block, more string) {
	if from < to && s.inTail(to-1) {
		s.tail = tail{}
	}
	if b.count == 0 {
		s.tree.RemoveRange(from, to)
		return
	}
	var buffer [maxHeadBytes + 1 + idBytes + 2*binary.MaxVarintLen64]byte
	valueBytes := b.valueBytes() + len(more)
	head := appendID(append(appendHead(buffer[:0], 0, 1+idBytes, valueBytes), blockKind), b.base)
	head = appendNumbers(head, uint64(b.count), uint64(len(b.names)))
	var p strings.Builder
	p.Grow(len(head) + len(b.names) + len(b.entries) + len(more))
	p.Write(head)
	p.WriteString(b.names)
	p.WriteString(b.entries)
	p.WriteString(more)
	s.tree.splice(from, to, page(p.String()))
}

// sizedBytes returns the size of n bytes with their length prefix.
func sizedBytes(n int) int { return (bits.Len(uint(n)|1)+6)/7 + n }

// everyOtherBytes returns the total size of list[0], list[2] and so on, with their length prefixes.
func everyOtherBytes(list [][]byte) (n int) {
	for i := 0; i < len(list); i += 2 {
		n += sizedBytes(len(list[i]))
	}
	return n
}

func writeEveryOther(w *strings.Builder, list [][]byte) {
	for i := 0; i < len(list); i += 2 {
		writeNumbers(w, uint64(len(list[i])))
		w.Write(list[i])
	}
}

func writeNumbers(w *strings.Builder, numbers ...uint64) {
	var buffer [3 * binary.MaxVarintLen64]byte
	w.Write(appendNumbers(buffer[:0], numbers...))
}

// StreamEntryBytes returns an upper bound for the size in a block of an entry with these names and values.
func StreamEntryBytes(fields [][]byte) int {
	const framingBytes = 16
	return framingBytes + everyOtherBytes(fields) + everyOtherBytes(fields[1:])
}

// hasNames reports whether fields has the same field names as the block.
func (b *block) hasNames(fields [][]byte) bool {
	d := decoder{rest: b.names}
	for i := 0; i < len(fields); i += 2 {
		if d.sized() != string(fields[i]) {
			return false
		}
	}
	return d.done()
}

// encode returns an entry as it is stored in b.
func (b *block) encode(id StreamID, fields [][]byte) string {
	var w strings.Builder
	w.Grow(StreamEntryBytes(fields))
	b.write(&w, id, fields)
	return w.String()
}

// write is encode into a buffer.
func (b *block) write(w *strings.Builder, id StreamID, fields [][]byte) {
	ownNames := !b.hasNames(fields)
	if id.Time == b.base.Time {
		id.Sequence -= b.base.Sequence
	}
	size, flag := everyOtherBytes(fields[1:]), uint64(0)
	if ownNames {
		size, flag = size+sizedBytes(everyOtherBytes(fields)), 1
	}
	writeNumbers(w, id.Time-b.base.Time, id.Sequence, uint64(size)<<1|flag)
	if ownNames {
		writeNumbers(w, uint64(everyOtherBytes(fields)))
		writeEveryOther(w, fields)
	}
	writeEveryOther(w, fields[1:])
}

// Add appends an entry, whose ID must be greater than the header's LastID. The fields are one or more pairs of a name
// and a value.
func (s *Stream) Add(id StreamID, fields [][]byte) {
	if !s.header.LastID.Less(id) || len(fields) == 0 || len(fields)%2 != 0 {
		panic("collection: a stream entry is out of order or malformed")
	}
	end := s.tree.Len()
	var b block
	if s.length > 0 {
		b = s.lastBlock()
	}
	if s.length > 0 && b.count < MaxBlockEntries && len(b.names)+len(b.entries)+StreamEntryBytes(fields) <= MaxBlockBytes {
		s.extendLastBlock(b, id, fields)
	} else {
		s.storeTail()
		var names strings.Builder
		writeEveryOther(&names, fields)
		b = block{base: id, count: 1, names: names.String()}
		s.putBlock(end, end, b, b.encode(id, fields))
	}
	s.length++
	s.header.LastID = id
	s.header.Added++
}

// Blocks returns the number of blocks.
func (s *Stream) Blocks() int { return s.tree.Len() - s.firstBlock() }

// firstBlock returns the position of the first block, or the end if there is none.
func (s *Stream) firstBlock() int {
	if s.tree.Len() == 0 || s.tree.root.page.first().name[0] == blockKind {
		return 0
	}
	return s.position([]byte{blockKind})
}

func blockName(base StreamID) []byte {
	return appendID(append(make([]byte, 0, 1+idBytes), blockKind), base)
}

// findBlock returns the position of the last block that begins at or before id. If there is none, it reports false and
// returns the position of the first block.
func (s *Stream) findBlock(id StreamID) (i int, ok bool) {
	i, _, ok = s.tree.find(0, blockName(id))
	if !ok && i > 0 {
		if name, _ := s.tree.At(i - 1); name[0] == blockKind {
			return i - 1, true
		}
	}
	return i, ok
}

// blocks yields the blocks that may have entries from an ID on.
func (s *Stream) blocks(from StreamID) iter.Seq[block] {
	return func(yield func(block) bool) {
		for i, _ := s.findBlock(from); i < s.tree.Len(); {
			b, elements := s.blockAt(i), s.tree.Len()
			if !yield(b) {
				return
			}
			i += 1 + s.tree.Len() - elements // the caller may have added or removed elements before the next block
		}
	}
}

// Entries yields the entries from an ID on.
func (s *Stream) Entries(from StreamID) iter.Seq[StreamEntry] {
	return func(yield func(StreamEntry) bool) {
		for b := range s.blocks(from) {
			for d := (decoder{rest: b.entries}); d.rest != ""; {
				if e := b.next(&d); !e.ID.Less(from) && !yield(e) {
					return
				}
			}
		}
	}
}

// EntriesByBlock yields the entries of each block, in a slice that it reuses.
func (s *Stream) EntriesByBlock() iter.Seq[[]StreamEntry] {
	return func(yield func([]StreamEntry) bool) {
		entries := make([]StreamEntry, 0, min(s.length, MaxBlockEntries))
		for b := range s.blocks(StreamID{}) {
			entries = entries[:0]
			for d := (decoder{rest: b.entries}); d.rest != ""; {
				entries = append(entries, b.next(&d))
			}
			if !yield(entries) {
				return
			}
		}
	}
}

// Backward yields the entries from an ID down to the first. The stream must not change meanwhile.
func (s *Stream) Backward(from StreamID) iter.Seq[StreamEntry] {
	return func(yield func(StreamEntry) bool) {
		var buffer [MaxBlockEntries]StreamEntry
		first := s.firstBlock()
		for i, ok := s.findBlock(from); ok && i >= first; i-- {
			b, entries := s.blockAt(i), buffer[:0]
			for d := (decoder{rest: b.entries}); d.rest != ""; {
				entries = append(entries, b.next(&d))
			}
			for _, e := range slices.Backward(entries) {
				if !from.Less(e.ID) && !yield(e) {
					return
				}
			}
		}
	}
}

// First returns the first entry, or the zero value if there is none.
func (s *Stream) First() StreamEntry {
	for e := range s.Entries(StreamID{}) {
		return e
	}
	return StreamEntry{}
}

// Last returns the last entry, or the zero value if there is none.
func (s *Stream) Last() (e StreamEntry) {
	if s.length > 0 {
		b := s.lastBlock()
		for d := (decoder{rest: b.entries}); d.rest != ""; {
			e = b.next(&d)
		}
	}
	return e
}

// Entry returns the entry with an ID.
func (s *Stream) Entry(id StreamID) (_ StreamEntry, found bool) {
	for e := range s.Entries(id) {
		return e, e.ID == id
	}
	return StreamEntry{}, false
}

// CountAfter returns the number of entries with a greater ID, or limit if that is less.
func (s *Stream) CountAfter(id StreamID, limit int) (n int) {
	if !id.Less(s.header.LastID) {
		return 0
	}
	from, _ := id.Next()
	for b := range s.blocks(from) {
		n += b.count
		if b.base.Less(from) {
			before, _ := b.seek(from)
			n -= before
		}
		if n >= limit {
			return limit
		}
	}
	return n
}

// Delete removes the entry with an ID, and reports whether there was one.
func (s *Stream) Delete(id StreamID) bool {
	i, ok := s.findBlock(id)
	if !ok {
		return false
	}
	b := s.blockAt(i)
	_, rest := b.seek(id)
	d := decoder{rest: rest}
	if rest == "" || b.next(&d).ID != id {
		return false
	}
	b.count, b.entries = b.count-1, b.entries[:len(b.entries)-len(rest)]
	s.putBlock(i, i+1, b, d.rest)
	s.length--
	if s.header.MaxDeletedID.Less(id) {
		s.header.MaxDeletedID = id
	}
	return true
}

// A StreamTrim selects which of a stream's oldest entries to remove.
type StreamTrim struct {
	// An entry is removed if more than MaxLength entries are left, or if its ID is less than MinID.
	MaxLength int
	MinID     StreamID
	// WholeBlocks keeps a block unless all its entries are to be removed.
	WholeBlocks bool
	// Limit, unless zero, keeps a block that would bring the removed entries above that number.
	Limit int
}

// Trim removes entries and returns their number. It calls p for each block that it removes, before it changes anything.
func (s *Stream) Trim(t StreamTrim, p Pacer) (removed int) {
	if s.length <= t.MaxLength && t.MinID == (StreamID{}) {
		return 0
	}
	from := s.firstBlock()
	boundary := -1 // the block in which MinID falls
	if t.MinID != (StreamID{}) {
		boundary, _ = s.findBlock(t.MinID)
	}
	to, rest := from, block{}
	for ; to < s.tree.Len(); to++ {
		b := s.blockAt(to)
		n := min(s.length-removed-t.MaxLength, b.count)
		if to < boundary {
			n = b.count
		} else if to == boundary {
			before, _ := b.seek(t.MinID)
			n = max(n, before)
		}
		if n <= 0 || (t.Limit > 0 && removed+b.count > t.Limit) || (t.WholeBlocks && n < b.count) {
			break
		}
		p.step()
		removed += n
		if n < b.count {
			d := decoder{rest: b.entries}
			for range n {
				b.next(&d)
			}
			b.count, b.entries = b.count-n, d.rest
			rest, to = b, to+1
			break
		}
	}
	s.putBlock(from, to, rest, "")
	s.length -= removed
	return removed
}
