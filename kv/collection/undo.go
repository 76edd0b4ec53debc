package collection

import "slices"

// An Undo lets commands change collections in place, and can roll those changes back. It saves each branch before a
// command first changes it, in memory that it reuses. The zero value is ready for use.
//
// A collection may be changed in place only while nothing else needs its content. Code that keeps it beyond the next
// command, such as a snapshot or a copy at another key, must call its Freeze method first.
type Undo struct {
	edit  uint64 // counts the calls of Edit
	saved []savedBranch
	nodes []node // the children of all saved branches
}

type savedBranch struct {
	branch   *branch
	children []node // the branch's original slice of children
}

// maxSavedBranches bounds an Undo. Further branches are copied before they are changed, as in a clone.
const maxSavedBranches = 32

// An Editable is a pointer to any collection.
type Editable[T any] interface {
	*T
	Clone() *T
	edit(*Undo) *T
}

// Edit returns the successor of a collection. It is like a clone, but its changes may overwrite the original. After
// the first change only Len and Bytes of the original are valid, until [Undo.Rollback] restores it. So the caller
// must replace the original with the successor, or roll back. If u is nil, Edit returns a clone.
func Edit[T any, P Editable[T]](original P, u *Undo) *T {
	if u == nil {
		return original.Clone()
	}
	u.edit++
	return original.edit(u)
}

// Seal makes every later change of c panic. Unlike Freeze it still lets [Edit] overwrite c.
func Seal(c Collection) {
	if s, ok := c.(interface{ seal() }); ok {
		s.seal()
	} else {
		c.Freeze()
	}
}

func (t *tree) seal() { t.frozen = true }

func (z *SortedSet) seal() {
	z.tree.seal()
	if z.byName != nil {
		z.byName.seal()
	}
}

func (t *tree) successor(u *Undo) tree {
	if t.owner != nil {
		t.owner.undo = u
	}
	return tree{root: t.root, owner: t.owner}
}

func (l *List) edit(u *Undo) *List { return &List{l.successor(u)} }
func (s *Set) edit(u *Undo) *Set   { return &Set{table{s.successor(u)}} }

func (h *Hash) edit(u *Undo) *Hash {
	return &Hash{table{h.successor(u)}, h.deadlines.derive(func(t *tree) tree { return t.successor(u) })}
}

func (z *SortedSet) edit(u *Undo) *SortedSet {
	if z.byName == nil {
		return &SortedSet{tree: z.successor(u)}
	}
	return &SortedSet{z.successor(u), &table{z.byName.successor(u)}}
}

// save makes sure that b can be restored. It reports false if there is no room for it.
func (u *Undo) save(b *branch) bool {
	if b.edit == u.edit {
		return true
	}
	if len(u.saved) == maxSavedBranches {
		return false
	}
	b.edit = u.edit
	u.saved, u.nodes = append(u.saved, savedBranch{b, b.children}), append(u.nodes, b.children...)
	return true
}

// Mark returns a position for Rollback. It must not be taken between an [Edit] and the changes of its result.
func (u *Undo) Mark() int { return len(u.saved) }

// Rollback restores the collections that were edited since a mark. Their successors become invalid.
func (u *Undo) Rollback(mark int) {
	for len(u.saved) > mark {
		last := &u.saved[len(u.saved)-1]
		from := len(u.nodes) - len(last.children)
		last.branch.children = last.children
		copy(last.children, u.nodes[from:])
		clear(u.nodes[from:])
		*last = savedBranch{}
		u.saved, u.nodes = u.saved[:len(u.saved)-1], u.nodes[:from]
	}
}

// Merge discards a mark, so that the changes since then can be rolled back only together with all earlier ones. If a
// branch was saved both before and after the mark, it drops the later copy, so that many commands on one collection do
// not fill the Undo.
func (u *Undo) Merge(mark int) {
	earlier, from := u.saved[:mark], len(u.nodes)
	for _, s := range u.saved[mark:] {
		from -= len(s.children)
	}
	saved, nodes := earlier, u.nodes[:from]
	for _, s := range u.saved[mark:] {
		if !slices.ContainsFunc(earlier, func(e savedBranch) bool { return e.branch == s.branch }) {
			saved, nodes = append(saved, s), append(nodes, u.nodes[from:from+len(s.children)]...)
		}
		from += len(s.children)
	}
	clear(u.saved[len(saved):])
	clear(u.nodes[len(nodes):])
	u.saved, u.nodes = saved, nodes
}

// Commit makes all changes final.
func (u *Undo) Commit() {
	clear(u.saved)
	clear(u.nodes)
	u.saved, u.nodes = u.saved[:0], u.nodes[:0]
}
