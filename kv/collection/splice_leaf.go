package collection

import "slices"

// Nearly every change concerns one leaf, and leaves the branches above it with the children that they had. Such a change
// overwrites one child in each branch, so it need not save, copy or sum up the others.

// A step is one branch on the path to a leaf.
type step struct {
	parent *node
	child  int
}

// usualHeight is enough for any tree that fits into memory, but a higher tree works too.
const usualHeight = 12

// spliceInLeaf is splice for a range within one leaf. For any other range, and for a root that overflows, it reports false
// and changes nothing.
func (t *tree) spliceInLeaf(from, to int, add page) bool {
	path, n := make([]step, 0, usualHeight), &t.root
	for n.branch != nil {
		child, within := locate(n.children, from)
		path, n = append(path, step{n, child}), &n.children[child]
		from, to = within, within+to-from
		if to > n.count {
			return false
		}
	}
	var buffer [3]node
	parts := buffer[:0] // what replaces the child at each step
	if to-from < n.count || add != "" {
		parts = t.spliceLeaf(append(parts, *n), 0, from, to, add)
	}
	if len(path) == 0 && len(parts) > 1 {
		return false
	}
	mayMerge := true // a branch fits together with its neighbor only after its children have changed
	for _, s := range slices.Backward(path) {
		b, old := s.parent.branch, &s.parent.children[s.child]
		count, bytes := s.parent.count-old.count, s.parent.bytes-old.bytes
		keepsShape := len(parts) == 1 && !(mayMerge && t.fitsNeighbor(b.children, s.child, &parts[0]))
		mayMerge = !keepsShape
		if keepsShape && t.ownChild(b, s.child) {
			*old = parts[0]
			parts[0] = node{b, b.children[0].page, b.children[0].key, count + old.count, bytes + old.bytes}
			continue
		}
		b = t.own(b)
		b.children = t.mergeAround(slices.Replace(b.children, s.child, s.child+1, parts...), s.child, s.child+len(parts))
		parts = t.appendBranch(parts[:0], b)
	}
	t.setRoot(parts)
	return true
}

// fitsNeighbor reports whether n, in the place of row[i], would have to be merged with a sibling.
func (t *tree) fitsNeighbor(row []node, i int, n *node) bool {
	return (i > 0 && t.fitTogether(&row[i-1], n)) || (i+1 < len(row) && t.fitTogether(n, &row[i+1]))
}

// ownChild reports whether t may overwrite one child of b.
func (t *tree) ownChild(b *branch, i int) bool {
	return b.owner == t.owner && (t.owner.undo == nil || t.owner.undo.saveChild(b, i))
}
