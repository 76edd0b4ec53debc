package collection

import (
	"iter"
	"slices"
)

// A List holds elements in the order that its caller gives them.
//
// A queue changes only at its ends. So a long list keeps a page at each end outside of its tree, and changes the tree only
// when one of those pages is full or empty. The pages belong to the List itself, so they need no undo record. No result
// depends on them.
type List struct {
	tree
	*listEnds // nil if the tree holds all elements
}

type listEnds struct{ front, back listEnd }

func (l *List) fitsAt(e listEnd, bytes int) bool { return l.fitsPage(e.count+1, len(e.page)+bytes) }

// Type returns [ListType].
func (*List) Type() Type { return ListType }

// Clone returns a copy that may be changed.
func (l *List) Clone() *List {
	c := l.withTree(l.clone())
	if c.listEnds != nil { // another goroutine may use the clone
		c.front.buffer, c.back.buffer = nil, nil
	}
	return c
}

// withTree returns a list with a copy of the ends of l, around another tree.
func (l *List) withTree(t tree) *List {
	if l.listEnds == nil {
		return &List{tree: t}
	}
	both := &struct { // one allocation instead of two
		list List
		ends listEnds
	}{List{tree: t}, *l.listEnds}
	both.list.listEnds = &both.ends
	return &both.list
}

// Len returns the number of elements.
func (l *List) Len() int {
	if l.listEnds == nil {
		return l.root.count
	}
	return l.front.count + l.root.count + l.back.count
}

// Bytes implements [Collection].
func (l *List) Bytes() int { return estimateBytes(l.Len(), l.pageBytes()) }

func (l *List) pageBytes() int {
	if l.listEnds == nil {
		return l.root.bytes
	}
	return len(l.front.page) + l.root.bytes + len(l.back.page)
}

// useEnds reports whether the list is long enough to have ends, and if so makes sure that it has them.
func (l *List) useEnds() bool {
	if l.listEnds == nil && l.root.branch != nil {
		l.listEnds = new(listEnds)
	}
	return l.listEnds != nil
}

// parts returns the nodes that hold the elements, in order. Any of them may be empty.
func (l *List) parts() [3]node {
	if l.listEnds == nil {
		return [3]node{l.root}
	}
	return [3]node{{page: l.front.page, count: l.front.count}, l.root, {page: l.back.page, count: l.back.count}}
}

// At returns the element at position i.
func (l *List) At(i int) (name, value string) {
	return l.pageFrom(i).first().name, ""
}

// pageFrom returns the element at position i and the rest of its page.
func (l *List) pageFrom(i int) page {
	if l.listEnds == nil {
		return l.tree.pageFrom(i)
	}
	checkRange(i, i+1, l.Len())
	switch within := i - l.front.count; {
	case within < 0:
		return l.front.page.skip(i)
	case within < l.root.count:
		return l.tree.pageFrom(within)
	default:
		return l.back.page.skip(within - l.root.count)
	}
}

// A ListElement is an element as a list holds it. It stays valid while the list changes.
type ListElement struct{ page page }

// Text returns the bytes of the element.
func (e ListElement) Text() string { return e.page.firstName() }

// Equals reports whether the element consists of the given bytes. The zero value equals nothing.
func (e ListElement) Equals(b []byte) bool { return e.page != "" && e.Text() == string(b) }

// ElementAt returns the element at position i.
func (l *List) ElementAt(i int) ListElement {
	p := l.pageFrom(i)
	return ListElement{p[:len(p)-len(p.skip(1))]}
}

// InsertElement is like [List.Insert], but does not copy an element that has a page to itself. It is slower for short elements.
func (l *List) InsertElement(i int, e ListElement) {
	l.storeEnds()
	l.splice(i, i, e.page)
}

// Elements yields the elements from a position on, none if that is Len.
func (l *List) Elements(from int) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) { l.ascend(from, yield) }
}

func (l *List) ascend(from int, yield func(name, value string) bool) {
	checkRange(from, l.Len(), l.Len())
	for _, part := range l.parts() {
		if from < part.count && !part.ascend(from, func(e element) bool { return yield(e.name, "") }) {
			return
		}
		from = max(from-part.count, 0)
	}
}

// Backward yields the elements from a position down to the first, none if that is -1.
func (l *List) Backward(from int) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) { l.descend(from, yield) }
}

func (l *List) descend(from int, yield func(name, value string) bool) {
	start := l.Len()
	checkRange(0, from+1, start)
	parts := l.parts()
	for _, part := range slices.Backward(parts[:]) {
		start -= part.count
		if part.count > 0 && from >= start && !part.descend(from-start, yield) {
			return
		}
	}
}

// Insert puts an element before position i, or at the end if i is Len.
func (l *List) Insert(i int, element []byte) {
	l.mustBeChangeable()
	head := appendHead(make([]byte, 0, maxHeadBytes), 0, len(element), 0)
	bytes := len(head) + len(element)
	switch {
	case i == 0 && l.useEnds():
		if !l.fitsAt(l.front, bytes) {
			l.storeFront()
		}
		l.push(&l.front, head, element)
	case i == l.Len() && l.useEnds():
		if !l.fitsAt(l.back, bytes) {
			l.storeBack()
		}
		l.push(&l.back, head, element)
	default:
		l.storeEnds()
		l.splice(i, i, join(head, element, nil))
	}
}

// Set replaces the element at position i.
func (l *List) Set(i int, element []byte) {
	l.storeEnds()
	l.splice(i, i+1, pack(0, element, nil))
}

// RemoveRange removes the elements at a range of positions, in O(log n) however many they are.
func (l *List) RemoveRange(from, to int) {
	l.mustBeChangeable()
	checkRange(from, to, l.Len())
	switch {
	case from == to:
	case from == 0 && l.useEnds() && l.removeFromFront(to):
	case to == l.Len() && l.useEnds() && l.removeFromBack(to-from):
	default:
		l.storeEnds()
		l.splice(from, to, "")
	}
	if l.fitsPage(l.Len(), l.pageBytes()) { // so that it can be packed
		l.storeEnds()
	}
}

// removeFromFront and removeFromBack remove n elements if the page at that end has so many, and otherwise report false.

func (l *List) removeFromFront(n int) bool {
	if l.front.count == 0 && l.root.count > 0 {
		l.front = l.takeLeaf(0)
	}
	switch kept := l.front.count - n; {
	case kept < 0:
		return false
	case kept == 0:
		l.front = listEnd{}
	default:
		l.front = listEnd{page: l.front.page.skip(n), count: kept}
	}
	return true
}

func (l *List) removeFromBack(n int) bool {
	if l.back.count == 0 && l.root.count > 0 {
		l.back = l.takeLeaf(l.root.count - 1)
	}
	p := l.back.page
	switch kept := l.back.count - n; {
	case kept < 0:
		return false
	case kept == 0:
		l.back = listEnd{}
	default:
		l.back = listEnd{page: p[:len(p)-len(p.skip(kept))], count: kept}
	}
	return true
}

// takeLeaf removes the leaf that holds a position from the tree.
func (l *List) takeLeaf(position int) listEnd {
	leaf, within := l.leafAt(position)
	taken, from := listEnd{page: leaf.page, count: leaf.count}, position-within
	l.splice(from, from+taken.count, "")
	return taken
}

// storeEnds moves all elements into the tree.
func (l *List) storeEnds() {
	if l.listEnds != nil {
		l.storeFront()
		l.storeBack()
		l.listEnds = nil
	}
}

func (l *List) storeFront() { l.splice(0, 0, l.front.take()) }

func (l *List) storeBack() { l.splice(l.root.count, l.root.count, l.back.take()) }

// Load implements [Collection].
func (l *List) Load(element, value []byte) bool {
	if len(value) > 0 {
		return false
	}
	l.Insert(l.Len(), element)
	return true
}
