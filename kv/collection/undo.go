package collection

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/scale"
)

// An Undo lets commands change collections in place, and can roll those changes back. Before a command changes a
// branch, it saves the one child that is overwritten, or else all children, in memory that it reuses. The zero value is
// ready for use.
//
// A collection may be changed in place only while nothing else needs its content. Code that keeps it beyond the next
// command, such as a snapshot or a copy at another key, must call its Freeze method first.
type Undo struct {
	// Scale reduces the pages and branches of edited collections, so that a simulation builds trees from a few elements.
	Scale scale.Percent

	edit     uint64 // counts the calls of Edit
	saved    []savedBranch
	nodes    []node // the children of all saved branches
	children []savedChild
}

type savedChild struct {
	place *node
	was   node
}

type savedBranch struct {
	branch   *branch
	children []node // the branch's original slice of children
	after    int    // the number of children that were saved earlier
}

const (
	// maxSavedChildren bounds an Undo. Further changes save whole branches.
	maxSavedChildren = 2048
	// maxSavedBranches bounds it too. Further branches are copied before they are changed, as in a clone.
	maxSavedBranches = 32
	// keptChildren is the capacity for saved children that stays allocated although the last command has used little of it.
	keptChildren = 64
)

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
	return tree{root: t.root, owner: t.owner, scale: u.Scale}
}

func (l *List) edit(u *Undo) *List { return l.withTree(l.successor(u)) }
func (s *Set) edit(u *Undo) *Set   { return &Set{table{s.successor(u)}} }

func (h *Hash) edit(u *Undo) *Hash {
	return &Hash{table{h.successor(u)}, h.deadlines.derive(func(t *tree) tree { return t.successor(u) }), h.listed}
}

func (z *SortedSet) edit(u *Undo) *SortedSet {
	if z.byName == nil {
		return &SortedSet{tree: z.successor(u)}
	}
	both := &struct { // one allocation instead of two
		set   SortedSet
		index table
	}{SortedSet{tree: z.successor(u)}, table{z.byName.successor(u)}}
	both.set.byName = &both.index
	return &both.set
}

// save makes sure that b can be restored. It reports false if the limit is reached.
func (u *Undo) save(b *branch) bool {
	if b.edit == u.edit {
		return true
	}
	if len(u.saved) == maxSavedBranches {
		return false
	}
	b.edit = u.edit
	u.saved, u.nodes = append(u.saved, savedBranch{b, b.children, len(u.children)}), append(u.nodes, b.children...)
	return true
}

// saveChild makes sure that one child of b can be restored. It reports false if the limit is reached.
func (u *Undo) saveChild(b *branch, i int) bool {
	if b.edit == u.edit {
		return true
	}
	if len(u.children) == maxSavedChildren {
		return false
	}
	u.children = append(u.children, savedChild{&b.children[i], b.children[i]})
	return true
}

// canSave reports whether n more children can be saved. A nil Undo saves nothing, and has no limit.
func (u *Undo) canSave(n int) bool { return u == nil || len(u.children)+n <= maxSavedChildren }

// Mark returns a position for Rollback, which is zero if nothing is saved. It must not be taken between an [Edit] and the
// changes of its result.
func (u *Undo) Mark() int { return len(u.children)*(maxSavedBranches+1) + len(u.saved) }

// splitMark returns how many branches and children were saved at a mark.
func splitMark(mark int) (branches, children int) {
	return mark % (maxSavedBranches + 1), mark / (maxSavedBranches + 1)
}

// Rollback restores the collections that were edited since a mark. Their successors become invalid.
func (u *Undo) Rollback(mark int) {
	branches, children := splitMark(mark)
	for len(u.saved) > branches {
		last := &u.saved[len(u.saved)-1]
		u.restoreChildren(last.after)
		from := len(u.nodes) - len(last.children)
		last.branch.children = last.children
		copy(last.children, u.nodes[from:])
		clear(u.nodes[from:])
		*last = savedBranch{}
		u.saved, u.nodes = u.saved[:len(u.saved)-1], u.nodes[:from]
	}
	u.restoreChildren(children)
}

// restoreChildren restores all saved children but the first n.
func (u *Undo) restoreChildren(n int) {
	for _, c := range slices.Backward(u.children[n:]) {
		*c.place = c.was
	}
	u.children = slices.Delete(u.children, n, len(u.children))
}

// Merge discards a mark, so that the changes since then can be rolled back only together with all earlier ones. If a
// branch or a path was saved both before and after the mark, it drops the later copy, so that many commands on one
// collection do not fill the Undo.
func (u *Undo) Merge(mark int) {
	branches, children := splitMark(mark)
	if len(u.saved) > branches {
		u.mergeBranches(branches)
		return
	}
	later := u.children[children:]
	isSamePlace := func(a, b savedChild) bool { return a.place == b.place }
	if len(later) <= children && slices.EqualFunc(u.children[children-len(later):children], later, isSamePlace) {
		u.children = slices.Delete(u.children, children, len(u.children))
	}
}

// mergeBranches drops the later copies of the first branches. The children that were saved after such a copy may then
// be restored to the wrong place in its branch, but the earlier copy overwrites them.
func (u *Undo) mergeBranches(mark int) {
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
	if used := len(u.children); cap(u.children) > max(keptChildren, 8*used) {
		u.children = nil
	}
	u.children = slices.Delete(u.children, 0, len(u.children))
}
