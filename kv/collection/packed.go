package collection

// A Packed is an immutable collection that fits into one page. It has no memory overhead besides its [Shape], so a store
// keeps small collections in this form. The zero value has the type [None].
type Packed struct {
	page  page
	shape Shape
}

// A Shape is all that a [Packed] consists of besides its page: its type, its form and its number of elements. It is less
// than [Shapes], and used only in memory.
type Shape uint16

// Shapes is the number of shapes.
const Shapes = (maxPageElements + 1) * forms

// The form of a packed collection is its type, unless it is a listed hash.
const (
	listedForm = SortedSetType + 1
	forms      = Shape(listedForm + 1)
)

func (s Shape) form() Type { return Type(s % forms) }
func (s Shape) count() int { return int(s / forms) }

// Pack returns the current content of c in packed form. It reports false if c is too large.
func Pack(c Collection) (p Packed, ok bool) {
	var root *node
	var form Type
	switch c := c.(type) {
	case *List:
		if c.listEnds == nil {
			root, form = &c.root, ListType
		}
	case *Set:
		root, form = &c.root, SetType
	case *Hash:
		if c.listed {
			root, form = &c.root, listedForm
		} else if c.deadlines == nil {
			root, form = &c.root, HashType
		}
	case *SortedSet:
		if c.byName == nil {
			root, form = &c.root, SortedSetType
		}
	}
	if root == nil || root.branch != nil || root.count == 0 {
		return Packed{}, false
	}
	return Packed{root.page, Shape(root.count)*forms + Shape(form)}, true
}

// Split returns the two parts of p, from which [Shape.With] restores it.
func (p Packed) Split() (shape Shape, page string) { return p.shape, string(p.page) }

// With is the inverse of [Packed.Split].
func (s Shape) With(p string) Packed { return Packed{page(p), s} }

// Type returns the type of the collection.
func (p Packed) Type() Type {
	if p.shape.form() == listedForm {
		return HashType
	}
	return p.shape.form()
}

// Len returns the number of elements.
func (p Packed) Len() int { return p.shape.count() }

// Bytes returns the [Collection.Bytes] of the collection.
func (p Packed) Bytes() int {
	if form := p.shape.form(); form == SortedSetType || form == listedForm {
		return estimateBytes(p.Len(), keyedBytes(p.Len(), len(p.page)))
	}
	return estimateBytes(p.Len(), len(p.page))
}

// Unpack returns the collection, frozen, in O(1). It returns nil for the zero value.
func (p Packed) Unpack() Collection {
	form := p.shape.form()
	switch form {
	case None:
		return nil
	case listedForm:
		h := new(Hash)
		h.setListed(p.page, p.Len())
		h.frozen = true
		return h
	}
	t := tree{root: leaf(p.page, p.Len()), frozen: true}
	switch form {
	case ListType:
		return &List{tree: t}
	case SetType:
		return &Set{table{t}}
	case HashType:
		return &Hash{table: table{t}}
	}
	return &SortedSet{tree: t}
}
