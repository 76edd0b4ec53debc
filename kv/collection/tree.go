package collection

import (
	"fmt"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/raft/scale"
)

// Nodes are small because each change copies a page, and the first change after a snapshot copies the whole path from the
// root. No result depends on these constants.
const (
	maxPageBytes    = 512 // a longer element has a page to itself, which its neighbours never copy
	maxPageElements = 64
	maxChildren     = 16
	// minChildLimit keeps the height of a scaled tree logarithmic.
	minChildLimit = 4
)

// A tree is a sequence of elements: a copy-on-write B+ tree whose leaves are pages and whose
// nodes count their elements. A small tree is one page.
//
// All leaves are equally deep, no child is empty, the root has no single child, and no two
// adjacent children would fit into one node. So nodes are half full on average, and the height
// is logarithmic.
type tree struct {
	root   node
	owner  *owner // marks the branches that no other tree shares; nil if there are none
	frozen bool
	scale  scale.Percent // reduces the nodes that an edit changes; the other nodes may be larger
}

// An owner is a token that identifies a tree and its successors, which may change its branches in place. See [Edit].
type owner struct {
	undo *Undo // nil until the first successor
}

// A node is a leaf, or a branch with a summary of the leaves below it.
type node struct {
	*branch        // nil in a leaf
	page    page   // the page of the first leaf
	key     uint64 // the first element's key, so that a search need not decode the page
	count   int    // the number of elements
	bytes   int    // the total size of the pages
}

type branch struct {
	owner    *owner
	edit     uint64 // the last edit that has created or saved the branch
	children []node
}

// Len returns the number of elements.
func (t *tree) Len() int { return t.root.count }

// Bytes estimates the memory of the collection. It assumes a typical number of leaves, because the real number depends
// on the history of changes. Replies contain the estimate, so changing it needs a new feature level.
func (t *tree) Bytes() int { return estimateBytes(t.root.count, t.root.bytes) }

func estimateBytes(count, pageBytes int) int {
	const treeBytes, leafBytes, usualPageBytes = 64, 80, 340
	return treeBytes + pageBytes + leafBytes*min(count, pageBytes/usualPageBytes)
}

// Freeze implements [Collection].
func (t *tree) Freeze() { t.frozen, t.owner = true, nil }

func (t *tree) clone() tree {
	if t.owner != nil {
		t.owner = nil
	}
	return tree{root: t.root}
}

// At returns the element at position i.
func (t *tree) At(i int) (name, value string) {
	e := t.pageFrom(i).first()
	return e.name, e.value
}

// pageFrom returns the element at position i and the rest of its page.
func (t *tree) pageFrom(i int) page {
	leaf, within := t.leafAt(i)
	return leaf.page.skip(within)
}

// leafAt returns the leaf that holds position i, and the position within that leaf.
func (t *tree) leafAt(i int) (leaf *node, within int) {
	t.checkRange(i, i+1)
	return t.root.leafAt(i)
}

func (n *node) leafAt(i int) (leaf *node, within int) {
	for n.branch != nil {
		child, within := locate(n.children, i)
		n, i = &n.children[child], within
	}
	return n, i
}

// Elements yields the elements from a position on, none if that is Len.
func (t *tree) Elements(from int) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		t.checkRange(from, t.Len())
		t.root.ascend(from, func(e element) bool { return yield(e.name, e.value) })
	}
}

// Backward yields the elements from a position down to the first, none if that is -1.
func (t *tree) Backward(from int) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		t.checkRange(0, from+1)
		t.root.descend(from, yield)
	}
}

// RemoveRange removes the elements at a range of positions, in O(log n) however many they are.
func (t *tree) RemoveRange(from, to int) { t.splice(from, to, "") }

func (t *tree) checkRange(from, to int) { checkRange(from, to, t.Len()) }

func checkRange(from, to, elements int) {
	if from < 0 || from > to || to > elements {
		panic(fmt.Sprintf("collection: range [%d, %d) of %d elements", from, to, elements))
	}
}

func (t *tree) mustBeChangeable() {
	if t.frozen {
		panic("collection: a frozen collection is changed")
	}
}

// locate returns the child that holds a position, and the position within that child. The end
// belongs to the last child.
func locate(row []node, position int) (child, within int) {
	for child < len(row)-1 && position >= row[child].count {
		position -= row[child].count
		child++
	}
	return child, position
}

func (n *node) ascend(from int, yield func(element) bool) bool {
	if n.branch == nil {
		var e element
		for p := n.page.skip(from); p != ""; {
			p = p.next(&e)
			if !yield(e) {
				return false
			}
		}
		return true
	}
	for i, from := locate(n.children, from); i < len(n.children); i, from = i+1, 0 {
		if !n.children[i].ascend(from, yield) {
			return false
		}
	}
	return true
}

// descend yields the elements backward from a position. It begins with the last element if from is beyond the end.
func (n *node) descend(from int, yield func(name, value string) bool) bool {
	if n.branch == nil {
		var buffer [maxPageElements]uint16 // a page of several elements is short
		starts := buffer[:min(from+1, n.count)]
		for i := 1; i < len(starts); i++ {
			starts[i] = uint16(len(n.page) - len(n.page[starts[i-1]:].skip(1)))
		}
		for _, start := range slices.Backward(starts) {
			if e := n.page[start:].first(); !yield(e.name, e.value) {
				return false
			}
		}
		return true
	}
	for i, from := locate(n.children, from); i >= 0; i, from = i-1, n.count {
		if !n.children[i].descend(from, yield) {
			return false
		}
	}
	return true
}

// splice replaces a range of positions with add, which may be empty and must fit into one leaf.
func (t *tree) splice(from, to int, add page) {
	t.mustBeChangeable()
	t.checkRange(from, to)
	if (from == to && add == "") || t.spliceInLeaf(from, to, add) {
		return
	}
	var buffer [3]node
	t.setRoot(t.spliceChildren(append(buffer[:0], t.root), from, to, add))
}

// setRoot makes a tree of the nodes that replace the root.
func (t *tree) setRoot(top []node) {
	for len(top) == 1 && top[0].branch != nil && len(top[0].children) == 1 {
		top = top[0].children
	}
	switch len(top) {
	case 0:
		t.root = node{}
	case 1:
		t.root = top[0]
	default:
		t.root = t.newBranch(top).summary()
	}
}

// spliceChildren is splice for a row of siblings, which it changes in place and may lengthen by two.
func (t *tree) spliceChildren(row []node, from, to int, add page) []node {
	i, within := locate(row, from)
	from, to = within, within+to-from
	others := len(row) - i - 1 // the number of unaffected siblings at the end of the row
	for beyond := to - row[i].count; beyond > 0; others-- {
		n := min(beyond, row[i+1].count)
		row, beyond = t.spliceChild(row, i+1, 0, n, ""), beyond-n
	}
	row = t.spliceChild(row, i, from, min(to, row[i].count), add)
	return t.mergeAround(row, i, len(row)-others)
}

// mergeAround merges the nodes of row[from:to] with each other and with their neighbors, where they fit together.
func (t *tree) mergeAround(row []node, from, to int) []node {
	for seam := to; seam >= from; seam-- {
		row = t.merge(row, seam)
	}
	return row
}

// spliceChild is splice within row[i], which it replaces with up to three nodes.
func (t *tree) spliceChild(row []node, i, from, to int, add page) []node {
	n := &row[i]
	if to-from == n.count && add == "" {
		return slices.Delete(row, i, i+1)
	}
	if n.branch == nil {
		return t.spliceLeaf(row, i, from, to, add)
	}
	b := t.own(n.branch)
	b.children = t.spliceChildren(b.children, from, to, add)
	return slices.Replace(row, i, i+1, t.appendBranch(nil, b)...)
}

// appendBranch appends the nodes for a branch whose children have changed. It is dropped if it is empty, and split if it
// has too many.
func (t *tree) appendBranch(row []node, b *branch) []node {
	switch n := len(b.children); {
	case n == 0:
		return row
	case n > t.childLimit():
		return append(row, t.newBranch(b.children[:n/2]).summary(), t.newBranch(b.children[n/2:]).summary())
	}
	return append(row, b.summary())
}

// spliceLeaf is spliceChild for a leaf. A page that overflows is cut on both sides of the new
// elements, so that pushing at either end leaves full pages behind.
func (t *tree) spliceLeaf(row []node, i, from, to int, add page) []node {
	p, added, kept := row[i].page, add.count(), row[i].count-to
	var rest page
	if from < row[i].count { // otherwise the element is appended, and the page need not be decoded
		rest = p.skip(from)
	}
	before, after := p[:len(p)-len(rest)], rest.skip(to-from)
	if count := from + added + kept; add == "" || t.fitsPage(count, len(before)+len(add)+len(after)) {
		row[i] = leaf(before+add+after, count)
		return row
	}
	row[i] = leaf(add, added)
	if after != "" {
		row = slices.Insert(row, i+1, leaf(p.detach(after), kept))
	}
	if before != "" {
		row = slices.Insert(row, i, leaf(p.detach(before), from))
	}
	return row
}

// merge makes one node of row[i-1] and row[i], if both exist and fit into one.
func (t *tree) merge(row []node, i int) []node {
	if i == 0 || i == len(row) || !t.fitTogether(&row[i-1], &row[i]) {
		return row
	}
	if left, right := &row[i-1], &row[i]; left.branch == nil {
		*left = leaf(left.page+right.page, left.count+right.count)
	} else {
		b := t.own(left.branch)
		b.children = t.merge(slices.Concat(b.children, right.children), len(b.children))
		*left = b.summary()
	}
	return slices.Delete(row, i, i+1)
}

// fitTogether reports whether two siblings fit into one node.
func (t *tree) fitTogether(left, right *node) bool {
	if left.branch == nil {
		return t.fitsPage(left.count+right.count, left.bytes+right.bytes)
	}
	return len(left.children)+len(right.children) <= t.childLimit()
}

func fitsPage(count, bytes int) bool { return count <= maxPageElements && bytes <= maxPageBytes }

func (t *tree) fitsPage(count, bytes int) bool {
	return count <= t.scale.Count(maxPageElements) && bytes <= maxPageBytes
}

func (t *tree) childLimit() int { return max(t.scale.Count(maxChildren), minChildLimit) }

func leaf(p page, count int) node {
	return node{page: p, key: p.first().key, count: count, bytes: len(p)}
}

// own returns b if t may change it, or else a copy.
func (t *tree) own(b *branch) *branch {
	if b.owner == t.owner && (t.owner.undo == nil || t.owner.undo.save(b)) {
		return b
	}
	return t.newBranch(b.children)
}

func (t *tree) newBranch(children []node) *branch {
	if t.owner == nil {
		t.owner = new(owner)
	}
	b := &branch{owner: t.owner, children: make([]node, len(children))}
	if u := t.owner.undo; u != nil {
		b.edit = u.edit
	}
	copy(b.children, children)
	return b
}

func (b *branch) summary() node {
	count, bytes := 0, 0
	for i := range b.children {
		count += b.children[i].count
		bytes += b.children[i].bytes
	}
	return node{b, b.children[0].page, b.children[0].key, count, bytes}
}
