package collection

import "math"

// A Loader rebuilds a collection from what its Elements method yielded. It fills one page after the other, which is
// several times as fast as [Collection.Load]. The zero value is ready for use, and may load many collections in turn.
type Loader struct {
	typ     Type
	hash    *hashLoader // does all the work for [ExpiringHashType]
	builder builder
	key     uint64      // the key of the last element
	name    []byte      // the name of the last element
	byName  indexLoader // the index of a sorted set
	stream  *Stream     // a stream without its tree; nil until the header is loaded

	// A hash is listed until a field does not fit.
	isListed bool
	listing  listing

	// A small hash whose fields are not sorted has an order of insertion, and is built by unsorted.
	isUnsorted bool
	unsorted   *Collector
}

// Begin starts a collection of the given type, which must not be [None].
func (l *Loader) Begin(t Type) {
	buffer := l.listing.page[:0]
	*l = Loader{typ: t, builder: builder{open: l.builder.open[:0], scored: t == SortedSetType}, name: l.name[:0], unsorted: l.unsorted}
	l.isListed, l.listing.page = t == HashType, buffer
	if t == ExpiringHashType {
		l.hash = new(hashLoader)
	}
}

// Expect may follow Begin, and announces the number of elements. That makes a large sorted set load faster.
func (l *Loader) Expect(elements int) {
	if l.typ == SortedSetType {
		l.byName.expect(elements)
	}
}

// Add appends an element. It reports false if the element is out of order, repeated or malformed. The collection is
// then invalid. After Expect, a later call or End may be the first to notice a repeated element.
func (l *Loader) Add(name, value []byte) bool {
	if l.hash != nil {
		return l.hash.add(name, value)
	}
	if l.isListed {
		return l.addListed(name, value)
	}
	key, ok := uint64(0), len(value) == 0 || l.typ == HashType
	switch l.typ {
	case SetType, HashType:
		key = hashOf(name)
	case StreamType:
		if l.stream == nil {
			l.stream = new(Stream)
			return len(name) == 0 && l.stream.loadHeader(value)
		}
		var entries int
		entries, ok = checkStreamElement(name, value)
		l.stream.length += entries
	case SortedSetType:
		if ok = isStoredScore(value); ok {
			key, ok = scoreKey(Score(string(value))), l.byName.add(name, value)
		}
	}
	if l.typ != ListType {
		ok = ok && (l.builder.count == 0 || key > l.key || (key == l.key && string(name) > string(l.name)))
		if l.typ == HashType && (!ok || l.isUnsorted) {
			return l.addUnsorted(name, value)
		}
		l.key, l.name = key, append(l.name[:0], name...)
	}
	if ok {
		addElement(&l.builder, key, name, value)
	}
	return ok
}

// addListed adds a field to a hash that is listed so far.
func (l *Loader) addListed(name, value []byte) bool {
	if from, _, to := findListed(l.listing.page, name); from < to {
		return false
	}
	if l.listing.page == nil {
		l.listing.page = make([]byte, 0, maxListedBytes)
	}
	// A table may omit a key of zero, and then has another size than a listed hash reports.
	if hashOf(name) != 0 {
		if longer, fits := l.listing.with(name, value); fits {
			l.listing = longer
			return true
		}
	}
	l.isListed = false
	var e element
	for p := page(l.listing.page); p != ""; {
		p = p.next(&e)
		l.Add([]byte(e.name), []byte(e.value)) // a few distinct fields are always accepted
	}
	return l.Add(name, value)
}

// addUnsorted adds a field to a small hash. End finds the fields that are repeated.
func (l *Loader) addUnsorted(name, value []byte) bool {
	if !l.isUnsorted {
		sorted := &Hash{table: table{l.builder.finish()}}
		if sorted.Len() >= MaxOrderedFields || sorted.Has(name) {
			return false
		}
		l.isUnsorted = true
		if l.unsorted == nil {
			l.unsorted = new(Collector)
		}
		l.unsorted.Begin(HashType, nil)
		l.unsorted.elements = sorted.appendInOrder(l.unsorted.elements)
	}
	l.unsorted.AddField(name, value)
	return len(l.unsorted.elements) <= MaxOrderedFields
}

// End returns the collection, or nil if it is incomplete or invalid.
func (l *Loader) End() Collection {
	if l.hash != nil {
		return l.hash.end()
	}
	if l.isListed {
		h := new(Hash)
		h.setListed(page(l.listing.page), l.listing.count)
		return h
	}
	if l.isUnsorted {
		if !l.unsorted.Distinct() {
			return nil
		}
		return l.unsorted.End()
	}
	t := l.builder.finish()
	switch {
	case l.typ == ListType:
		return &List{tree: t}
	case l.typ == SetType:
		return &Set{table{t}}
	case l.typ == HashType:
		return &Hash{table: table{t}}
	case l.typ == StreamType:
		l.stream.tree = t
		return l.stream
	case !l.byName.finish():
		return nil
	case !t.needsIndex():
		return &SortedSet{tree: t}
	}
	return &SortedSet{t, new(l.byName.table)}
}

func isStoredScore(value []byte) bool {
	if len(value) != scoreBytes {
		return false
	}
	score := Score(string(value))
	return !math.IsNaN(score) && (score != 0 || !math.Signbit(score))
}
