package collection

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/raft/field"
)

// This file builds collections from sorted elements, page by page, which is much faster than inserting the elements one
// by one.

// A Pacer is a callback through which a long job can yield. Its methods build collections, and regularly call it with
// the number of elements processed since the last call. It may be nil.
type Pacer func(elements int)

func (p Pacer) step() {
	if p != nil {
		p(1)
	}
}

// fewElements is the first capacity of a list of elements.
const fewElements = 16

// CollectSet returns the set of members, which must be distinct.
func CollectSet(members iter.Seq[string]) *Set { return Pacer(nil).CollectSet(members) }

// CollectSet is like the function [CollectSet], but reports its progress to p.
func (p Pacer) CollectSet(members iter.Seq[string]) *Set {
	elements := make([]element, 0, fewElements)
	for member := range members {
		elements = field.Push(elements, element{name: member}, p)
	}
	return &Set{p.buildTable(elements)}
}

// CollectSortedSet returns the sorted set of members, which must be distinct, with scores as for [SortedSet.Set].
func CollectSortedSet(members iter.Seq2[string, float64]) *SortedSet {
	return Pacer(nil).CollectSortedSet(members)
}

// CollectSortedSet is like the function [CollectSortedSet], but reports its progress to p.
func (p Pacer) CollectSortedSet(members iter.Seq2[string, float64]) *SortedSet {
	elements := make([]element, 0, fewElements)
	for member, score := range members {
		score = storedScore(score)
		elements = field.Push(elements, element{key: scoreKey(score), name: member, value: string(encodeScore(score))}, p)
	}
	z := &SortedSet{tree: p.buildSorted(builder{scored: true}, elements)}
	if z.needsIndex() {
		z.byName = new(p.buildTable(elements))
	}
	return z
}

// Without returns a copy of z without a range of ranks. It makes one pass over all members, which is faster than
// [SortedSet.RemoveRange] if more than a few percent of them are removed.
func (z *SortedSet) Without(from, to int) *SortedSet { return Pacer(nil).Without(z, from, to) }

// Without is like [SortedSet.Without], but reports its progress to p.
func (p Pacer) Without(z *SortedSet, from, to int) *SortedSet {
	if from == to {
		return z.Clone()
	}
	rest := &SortedSet{tree: z.clone()}
	rest.tree.RemoveRange(from, to)
	if !rest.needsIndex() {
		return rest
	}
	byScore := func(name, value string) element { return element{key: scoreKey(Score(value)), name: name} }
	first, last := byScore(z.At(from)), byScore(z.At(to-1))
	var b builder
	z.byName.root.ascend(0, func(e element) bool {
		p.step()
		if at := byScore(e.name, e.value); at.compare(first) < 0 || at.compare(last) > 0 {
			b.add(e)
		}
		return true
	})
	rest.byName = &table{b.finish()}
	return rest
}

// compare defines the order of elements in a sorted tree.
func (e element) compare(other element) int {
	if e.key != other.key {
		return cmp.Compare(e.key, other.key)
	}
	return strings.Compare(e.name, other.name)
}

func (p Pacer) buildTable(elements []element) table {
	for i := range elements {
		p.step()
		elements[i].key = hashOf(compact.BytesOf(elements[i].name))
	}
	return table{p.buildSorted(builder{}, elements)}
}

func (p Pacer) buildSorted(b builder, elements []element) tree {
	p.sort(elements)
	for _, e := range elements {
		p.step()
		b.add(e)
	}
	return b.finish()
}

// sort puts elements into the order of a tree. It first divides many elements by the highest bits in which their keys differ,
// as an American flag sort does, which needs no comparisons and no additional memory.
func (p Pacer) sort(elements []element) {
	const leastDivided, digitBits = 48, 8
	var differing uint64
	isSorted := true
	for i := 1; i < len(elements); i++ {
		p.step()
		differing |= elements[i].key ^ elements[0].key
		isSorted = isSorted && elements[i-1].key < elements[i].key
	}
	if isSorted {
		return
	}
	if len(elements) < leastDivided || differing == 0 {
		slices.SortFunc(elements, func(a, b element) int {
			p.step()
			return a.compare(b)
		})
		return
	}
	shift := max(bits.Len64(differing)-digitBits, 0)
	var next, ends [1 << digitBits]int // of the part for each digit
	for i := range elements {
		p.step()
		ends[uint8(elements[i].key>>shift)]++
	}
	for digit := 1; digit < len(ends); digit++ {
		next[digit] = ends[digit-1]
		ends[digit] += ends[digit-1]
	}
	start := 0
	for digit, end := range ends {
		for next[digit] < end {
			p.step()
			e := &elements[next[digit]]
			place := &next[uint8(e.key>>shift)]
			*e, elements[*place] = elements[*place], *e
			*place++
		}
		p.sort(elements[start:end])
		start = end
	}
}

// A builder creates a tree from elements that arrive in order. On each level, all nodes but the last are full.
type builder struct {
	leaves []node
	open   []byte // the page that is being filled
	count  int    // the number of elements in open
	scored bool   // the keys are derived from the values, which are scores
}

func (b *builder) add(e element) { addElement(b, e.packedKey(), e.name, e.value) }

func addElement[S string | []byte](b *builder, key uint64, name, value S) {
	full := len(b.open)
	if b.open == nil {
		b.open = make([]byte, 0, maxPageBytes)
	}
	if b.scored {
		b.open = appendScoredHead(b.open, len(name))
	} else {
		b.open = appendHead(b.open, key, len(name), len(value))
	}
	b.open = append(append(b.open, name...), value...)
	if b.count > 0 && !fitsPage(b.count+1, len(b.open)) {
		b.leaves = append(b.leaves, leaf(page(b.open[:full]), b.count))
		b.open, b.count = append(b.open[:0], b.open[full:]...), 0
	}
	b.count++
}

func (b *builder) finish() (t tree) {
	if b.count == 0 {
		return t
	}
	if len(b.leaves) == 0 {
		return tree{root: leaf(page(b.open), b.count)}
	}
	row := append(b.leaves, leaf(page(b.open), b.count))
	for len(row) > 1 {
		var above []node
		for children := range slices.Chunk(row, maxChildren) {
			above = append(above, t.newBranch(children).summary())
		}
		row = above
	}
	t.root = row[0]
	return t
}
