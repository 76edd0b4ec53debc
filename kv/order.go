package kv

import (
	"encoding/binary"
	"strings"
)

const (
	// nodeKeys is the number of keys at which a node is split. It makes an [orderNode] 512 bytes long.
	nodeKeys = 59
	// A node with fewer than sparseKeys is merged with a neighbor, if both have at most mergedKeys together.
	sparseKeys = nodeKeys / 4
	mergedKeys = nodeKeys * 3 / 4
)

// An order is a B+ tree that lists records by their keys.
//
// The keys are in the records, and in a large table each visit to one misses the processor's cache twice. A search
// that compared whole keys would therefore become slower as the table grows. So a node holds the prefix that its keys
// share and the next four bytes of each key, and a search reads a key only if those bytes are equal.
type order struct {
	keyOf func(recordID) string
	root  *orderNode
	count int

	generation uint64 // of new nodes
	shared     uint64 // nodes of earlier generations belong to a frozen copy too, and are copied before a change
}

type orderNode struct {
	prefix     string
	branch     *branch // nil in a leaf
	generation uint64
	count      int
	heads      [nodeKeys]uint32   // see headOf
	ids        [nodeKeys]recordID // of a leaf
}

// A branch is the rest of an inner node. Child i has the keys from separator i-1 up to, but without, separator i.
type branch struct {
	separators [nodeKeys]string
	children   [nodeKeys + 1]*orderNode
}

func newOrder(keyOf func(recordID) string) order {
	return order{keyOf: keyOf, root: &orderNode{}}
}

// freeze returns a copy in constant time. The copy may only be read, and only until thaw.
func (o *order) freeze() *order {
	frozen := *o
	o.generation++
	o.shared = o.generation
	return &frozen
}

func (o *order) thaw() { o.shared = 0 }

// find returns the record of a key, or noRecord.
func (o *order) find(key string) recordID {
	n := o.root
	for n.branch != nil {
		n = n.branch.children[o.childFor(n, key)]
	}
	if i, found := o.search(n, key); found {
		return n.ids[i]
	}
	return noRecord
}

// ascend passes the records from a key on to visit, some at a time, until visit returns false.
func (o *order) ascend(from string, visit func([]recordID) bool) { o.ascendBelow(o.root, from, visit) }

func (o *order) ascendBelow(n *orderNode, from string, visit func([]recordID) bool) bool {
	if n.branch == nil {
		i, _ := o.search(n, from)
		return visit(n.ids[i:n.count])
	}
	for _, child := range n.branch.children[o.childFor(n, from) : n.count+1] {
		if !o.ascendBelow(child, from, visit) {
			return false
		}
		from = ""
	}
	return true
}

// insert adds a record whose key is absent.
func (o *order) insert(id recordID) {
	o.count++
	atEnd := o.insertBelow(o.own(&o.root), o.keyOf(id), id)
	if o.root.count == nodeKeys {
		top := &orderNode{generation: o.generation, branch: &branch{}}
		top.branch.children[0] = o.root
		o.root = top
		o.split(top, 0, atEnd)
	}
}

// insertBelow reports whether the key went to the end of n. The caller splits n if it has become full.
func (o *order) insertBelow(n *orderNode, key string, id recordID) (atEnd bool) {
	i := o.childFor(n, key)
	atEnd = i == n.count
	if n.branch == nil {
		insertAt(n.ids[:n.count+1], i, id)
		o.addHead(n, i, key)
		return atEnd
	}
	child := o.own(&n.branch.children[i])
	atChildEnd := o.insertBelow(child, key, id)
	if child.count == nodeKeys {
		o.split(n, i, atChildEnd)
	}
	return atEnd
}

// split divides the full child i of a node. After an insertion at its end the child stays nearly full, because keys
// often come in ascending order.
func (o *order) split(parent *orderNode, i int, atEnd bool) {
	left := parent.branch.children[i]
	kept := nodeKeys / 2
	if atEnd {
		kept = nodeKeys * 7 / 8
	}
	separator := o.keyAt(left, kept)
	right := &orderNode{generation: o.generation, prefix: left.prefix}
	moved := kept
	if left.branch == nil {
		copy(right.ids[:], left.ids[moved:])
	} else {
		moved++ // the separator moves up
		right.branch = &branch{}
		copy(right.branch.separators[:], left.branch.separators[moved:])
		copy(right.branch.children[:], left.branch.children[moved:])
		clear(left.branch.separators[kept:])
		clear(left.branch.children[moved:])
	}
	right.count = copy(right.heads[:], left.heads[moved:])
	left.count = kept
	o.extendPrefix(left)
	o.extendPrefix(right)
	insertAt(parent.branch.separators[:parent.count+1], i, separator)
	insertAt(parent.branch.children[:parent.count+2], i+1, right)
	o.addHead(parent, i, separator)
}

// delete removes a record that is present.
func (o *order) delete(id recordID) {
	o.count--
	o.deleteBelow(o.own(&o.root), o.keyOf(id))
	for o.root.branch != nil && o.root.count == 0 {
		o.root = o.root.branch.children[0]
	}
}

func (o *order) deleteBelow(n *orderNode, key string) {
	i := o.childFor(n, key)
	if n.branch == nil {
		deleteAt(n.ids[:n.count], i-1)
		deleteAt(n.heads[:n.count], i-1)
		n.count--
		return
	}
	children := &n.branch.children
	o.deleteBelow(o.own(&children[i]), key)
	switch count := children[i].count; {
	case count >= sparseKeys:
	case i > 0 && count+children[i-1].count <= mergedKeys:
		o.merge(n, i-1)
	case i < n.count && count+children[i+1].count <= mergedKeys:
		o.merge(n, i)
	}
}

// merge moves the content of child i+1 of a node into child i.
func (o *order) merge(parent *orderNode, i int) {
	left, right := o.own(&parent.branch.children[i]), parent.branch.children[i+1]
	if left.branch == nil {
		copy(left.ids[left.count:], right.ids[:right.count])
	} else {
		left.branch.separators[left.count] = parent.branch.separators[i]
		left.count++
		copy(left.branch.separators[left.count:], right.branch.separators[:right.count])
		copy(left.branch.children[left.count:], right.branch.children[:right.count+1])
	}
	left.count += right.count
	o.setHeads(left, o.commonPrefix(left))
	deleteAt(parent.branch.separators[:parent.count], i)
	deleteAt(parent.branch.children[:parent.count+1], i+1)
	deleteAt(parent.heads[:parent.count], i)
	parent.count--
}

// own returns the node at a place, after replacing it with a copy if it is shared.
func (o *order) own(place **orderNode) *orderNode {
	if (*place).generation < o.shared {
		n := **place
		n.generation = o.generation
		if n.branch != nil {
			n.branch = new(*n.branch)
		}
		*place = &n
	}
	return *place
}

// search returns the position of the first key in a node that is not below key, and whether it equals key.
func (o *order) search(n *orderNode, key string) (at int, found bool) {
	if !strings.HasPrefix(key, n.prefix) {
		if key < n.prefix {
			return 0, false
		}
		return n.count, false
	}
	head, heads := headOf(key, n.prefix), n.heads[:n.count]
	for at < len(heads) && heads[at] < head { // unlike a binary search, this loads all cache lines at once
		at++
	}
	end := at
	for end < len(heads) && heads[end] == head {
		end++
	}
	for at < end {
		middle := (at + end) / 2
		switch strings.Compare(o.keyAt(n, middle), key) {
		case 0:
			return middle, true
		case -1:
			at = middle + 1
		default:
			end = middle
		}
	}
	return at, false
}

// childFor returns how many keys of a node are not above key. In an inner node, that is the number of key's child.
func (o *order) childFor(n *orderNode, key string) int {
	i, found := o.search(n, key)
	if found {
		return i + 1
	}
	return i
}

func (o *order) keyAt(n *orderNode, i int) string {
	if n.branch != nil {
		return n.branch.separators[i]
	}
	return o.keyOf(n.ids[i])
}

// headOf returns the four bytes of a key that follow a prefix, padded with zeros. Of two keys with that prefix, the
// one with the lower head is the lower key.
func headOf(key, prefix string) uint32 {
	var head [4]byte
	copy(head[:], key[len(prefix):])
	return binary.BigEndian.Uint32(head[:])
}

// addHead counts the key that was just inserted at position i of a node.
func (o *order) addHead(n *orderNode, i int, key string) {
	n.count++
	if n.count > 1 && strings.HasPrefix(key, n.prefix) {
		insertAt(n.heads[:n.count], i, headOf(key, n.prefix))
	} else {
		o.setHeads(n, o.commonPrefix(n))
	}
}

// extendPrefix gives a node the longest possible prefix, so that its heads differ.
func (o *order) extendPrefix(n *orderNode) {
	if prefix := o.commonPrefix(n); len(prefix) > len(n.prefix) {
		o.setHeads(n, prefix)
	}
}

func (o *order) commonPrefix(n *orderNode) string {
	if n.count == 0 {
		return ""
	}
	first, last := o.keyAt(n, 0), o.keyAt(n, n.count-1)
	length := 0
	for length < len(first) && first[length] == last[length] {
		length++
	}
	return first[:length]
}

func (o *order) setHeads(n *orderNode, prefix string) {
	n.prefix = prefix
	for i := range n.count {
		n.heads[i] = headOf(o.keyAt(n, i), prefix)
	}
}

// insertAt puts v at position i of a slice whose last element is unused.
func insertAt[T any](s []T, i int, v T) {
	copy(s[i+1:], s[i:])
	s[i] = v
}

// deleteAt removes the element at position i of a slice, whose last element is then unused.
func deleteAt[T any](s []T, i int) {
	copy(s[i:], s[i+1:])
	clear(s[len(s)-1:])
}
