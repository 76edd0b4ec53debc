package collection

// EncodedBytes returns an upper bound for the size of a collection's elements in a snapshot, where each name and value
// has a length prefix. It takes constant time, and overestimates by at most one byte per element.
func EncodedBytes(c Collection) int {
	const hashHeaderBytes, streamHeaderBytes = 10, 54
	switch c := c.(type) {
	case *List:
		return c.encodedBytes(ListType)
	case *Set:
		return c.encodedBytes(SetType)
	case *SortedSet:
		return c.encodedBytes(SortedSetType)
	case *Stream:
		return streamHeaderBytes + encodedBytes(StreamType, c.tree.Len(), c.pageBytes())
	case *Hash:
		if c.deadlines != nil { // a snapshot holds the keys of byTime as values
			return hashHeaderBytes + c.encodedBytes(HashType) + c.deadlines.byTime.encodedBytes(ListType)
		}
		return c.encodedBytes(HashType)
	}
	return 0
}

// EncodedBytes returns the [EncodedBytes] of the collection.
func (p Packed) EncodedBytes() int { return encodedBytes(p.typ, int(p.count), len(p.page)) }

func (t *tree) encodedBytes(typ Type) int { return encodedBytes(typ, t.root.count, t.root.bytes) }

// encodedBytes derives the size in a snapshot from the size of the pages. A page omits the length of an empty value,
// and a snapshot omits the keys.
func encodedBytes(typ Type, count, pageBytes int) int {
	switch typ {
	case SetType, HashType:
		return pageBytes + count - count*keyBytes
	case SortedSetType:
		return pageBytes
	}
	return pageBytes + count
}
