package collection

// A Packed is an immutable collection that fits into one page. Its memory overhead is a third of a normal collection's,
// so a store keeps small collections in this form. The zero value has the type [None].
type Packed struct {
	page  page
	count uint8
	typ   Type
}

const _ = uint8(maxPageElements)

// Pack returns the current content of c in packed form. It reports false if c is too large.
func Pack(c Collection) (p Packed, ok bool) {
	var root *node
	switch c := c.(type) {
	case *List:
		root = &c.root
	case *Set:
		root = &c.root
	case *Hash:
		if c.deadlines == nil {
			root = &c.root
		}
	case *SortedSet:
		if c.byName == nil {
			root = &c.root
		}
	}
	if root == nil || root.branch != nil || root.count == 0 {
		return Packed{}, false
	}
	return Packed{root.page, uint8(root.count), c.Type()}, true
}

// Type returns the type of the collection.
func (p Packed) Type() Type { return p.typ }

// Bytes returns the [Collection.Bytes] of the collection.
func (p Packed) Bytes() int {
	if p.typ == SortedSetType {
		return estimateBytes(int(p.count), keyedBytes(int(p.count), len(p.page)))
	}
	return estimateBytes(int(p.count), len(p.page))
}

// Unpack returns the collection, frozen, in O(1). It returns nil for the zero value.
func (p Packed) Unpack() Collection {
	if p.typ == None {
		return nil
	}
	t := tree{root: leaf(p.page, int(p.count)), frozen: true}
	switch p.typ {
	case ListType:
		return &List{t}
	case SetType:
		return &Set{table{t}}
	case HashType:
		return &Hash{table: table{t}}
	}
	return &SortedSet{tree: t}
}
