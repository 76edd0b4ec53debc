package collection

import (
	"encoding/binary"
	"sort"
)

// The methods in this file are for trees that are sorted by key, and by name where keys are equal.

// maxHeight is more than the height of any tree that fits into memory.
const maxHeight = 32

// A place is where an element is or belongs. It lets a change follow a search without a second search, and is valid until
// the tree changes.
type place struct {
	position int
	found    bool
	rank     uint16
	value    string

	path     [maxHeight]uint8 // the child that was taken in each branch
	depth    int
	from, to int // the element's bytes in the page of the leaf
}

// A Lookup is the result of a search in a hash or a sorted set. It saves a change of that element a second search, and is
// valid for the collection and for its successor until either of them changes.
type Lookup struct {
	Value string
	Found bool

	hasPlace bool // otherwise a change searches again
	key      uint64
	at       place
}

// lookUp fills a Lookup, which must be zero.
func (t *table) lookUp(name []byte, l *Lookup) {
	l.hasPlace, l.key = true, hashOf(name)
	t.seek(l.key, name, &l.at)
	l.Value, l.Found = l.at.value, l.at.found
}

// seek finds the place of an element. The argument at must be zero.
func (t *tree) seek(key uint64, name []byte, at *place) {
	n := &t.root
	for n.branch != nil {
		child, before := chooseChild(n.children, key, name)
		at.path[at.depth] = uint8(child)
		at.depth++
		at.position += before
		n = &n.children[child]
	}
	n.page.prefetch()
	n.page.seek(key, name, at)
}

// prefetch loads a page into the CPU's cache. A search would wait for one cache line after the other, because each element's
// header gives the position of the next. The result only keeps the compiler from removing the loads.
//
//go:noinline
func (p page) prefetch() (sum byte) {
	const cacheLineBytes = 64
	for i := 0; i < min(len(p), maxPageBytes); i += cacheLineBytes {
		sum += p[i]
	}
	return sum
}

// chooseChild returns the last child that does not begin after an element, and the number of elements before that child.
func chooseChild(row []node, key uint64, name []byte) (child, before int) {
	for ; child+1 < len(row) && row[child+1].key < key; child++ {
		before += row[child].count
	}
	rest := row[child+1:]
	if len(rest) == 0 || rest[0].key > key {
		return child, before
	}
	// Names are slow to compare, because they lie in the pages.
	ties := sort.Search(len(rest), func(i int) bool { return rest[i].key > key || rest[i].page.firstName() > string(name) })
	for range ties {
		before += row[child].count
		child++
	}
	return child, before
}

// seek completes a place within its page. It decodes elements as [page.next] does, but reads only what it needs.
func (p page) seek(key uint64, name []byte, at *place) {
	from, passed := 0, 0
	for ; from < len(p); passed++ {
		head, nameAt := p.uvarint(from)
		valueBytes, own, rank := 0, uint64(0), uint16(0)
		if head&hasValue != 0 {
			if valueBytes, nameAt = p.uvarint(nameAt); valueBytes == 0 {
				valueBytes = scoreBytes
				own = scoreKey(Score(string(p[nameAt+head>>flagBits:])))
			}
		}
		if head&hasKey != 0 {
			packed := binary.LittleEndian.Uint64([]byte(p[nameAt : nameAt+keyBytes]))
			own, rank = packed&(1<<keyBits-1), uint16(packed>>keyBits)
			nameAt += keyBytes
		}
		valueAt := nameAt + head>>flagBits
		if own == key && string(p[nameAt:valueAt]) == string(name) {
			at.found, at.rank, at.value = true, rank, string(p[valueAt:valueAt+valueBytes])
			at.position, at.from, at.to = at.position+passed, from, valueAt+valueBytes
			return
		}
		if own > key || (own == key && string(p[nameAt:valueAt]) > string(name)) {
			break
		}
		from = valueAt + valueBytes
	}
	at.position, at.from, at.to = at.position+passed, from, from
}

// putAt adds an element at its place, or replaces the element that is there.
func (t *tree) putAt(at *place, key uint64, name, value []byte) {
	t.replaceAt(at, appendHead(make([]byte, 0, maxHeadBytes), key, len(name), len(value)), name, value)
}

// removeAt removes the element that was found at a place.
func (t *tree) removeAt(at *place) { t.replaceAt(at, nil, nil, nil) }

// replaceAt is splice for a place. The new element is given in its three parts, which are empty if there is none.
func (t *tree) replaceAt(at *place, head, name, value []byte) {
	t.mustBeChangeable()
	removed := min(at.to-at.from, 1)
	moreElements := min(len(head), 1) - removed
	moreBytes := len(head) + len(name) + len(value) - (at.to - at.from)
	old := t.resizableLeaf(at, moreElements, moreBytes)
	if old == nil {
		t.splice(at.position, at.position+removed, join(head, name, value))
		return
	}
	changed, key := joinBetween(old.page[:at.from], head, name, value, old.page[at.to:]), old.key
	if at.from == 0 {
		key = changed.first().key
	}

	// The nodes from this depth on begin with the leaf.
	first := at.depth
	for first > 0 && at.path[first-1] == 0 {
		first--
	}
	n := &t.root
	for depth := 0; ; depth++ {
		n.count += moreElements
		n.bytes += moreBytes
		if depth >= first {
			n.page, n.key = changed, key
		}
		if depth == at.depth {
			return
		}
		child := int(at.path[depth])
		if depth+1 >= first || moreElements != 0 || moreBytes != 0 {
			t.ownChild(n.branch, child)
		}
		n = &n.children[child]
	}
}

// resizableLeaf returns the leaf of a place if it can grow or shrink without a split or a merge, and if the path to it can
// be overwritten. Otherwise it returns nil.
func (t *tree) resizableLeaf(at *place, moreElements, moreBytes int) *node {
	n, row, child := &t.root, []node(nil), 0
	for _, i := range at.path[:at.depth] {
		if n.owner != t.owner {
			return nil
		}
		row, child = n.children, int(i)
		n = &row[child]
	}
	resized := node{count: n.count + moreElements, bytes: n.bytes + moreBytes}
	switch {
	case resized.count == 0 || !t.fitsPage(resized.count, resized.bytes):
		return nil
	case at.depth > 0 && !t.owner.undo.canSave(at.depth):
		return nil
	case moreBytes < 0 && t.fitsNeighbor(row, child, &resized):
		return nil
	}
	return n
}

// find returns the position that an element has or would have, and its value.
func (t *tree) find(key uint64, name []byte) (position int, value string, found bool) {
	var at place
	t.seek(key, name, &at)
	return at.position, at.value, at.found
}

// put adds an element or replaces its value.
func (t *tree) put(key uint64, name, value []byte) (old string, found bool) {
	var at place
	t.seek(key, name, &at)
	if !at.found || at.value != string(value) {
		t.putAt(&at, key, name, value)
	}
	return at.value, at.found
}

// putLast adds a packed element if it sorts after all others.
func (t *tree) putLast(key uint64, name []byte, packed page) bool {
	i, _, _ := t.find(key, name)
	if i < t.Len() {
		return false
	}
	t.splice(i, i, packed)
	return true
}

func (t *tree) remove(key uint64, name []byte) (old string, found bool) {
	var at place
	t.seek(key, name, &at)
	if at.found {
		t.removeAt(&at)
	}
	return at.value, at.found
}
