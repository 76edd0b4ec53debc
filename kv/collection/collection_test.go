package collection

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A sequence is what the four types have in common.
type sequence interface {
	Collection
	At(int) (string, string)
	Backward(int) iter.Seq2[string, string]
	RemoveRange(from, to int)
}

var types = []Type{ListType, SetType, HashType, SortedSetType}

// A model is the elements that a collection should have, in order.
type model []pair

type pair struct{ name, value string }

func collect(elements iter.Seq2[string, string], limit int) (m model) {
	for name, value := range elements {
		if len(m) == limit {
			break
		}
		m = append(m, pair{name, value})
	}
	return m
}

func (m model) with(p pair, order func(a, b pair) int) model {
	i, _ := slices.BinarySearchFunc(m, p, order)
	return slices.Insert(m, i, p)
}

func byHash(a, b pair) int { return cmp.Compare(hashOf([]byte(a.name)), hashOf([]byte(b.name))) }

func byScore(a, b pair) int {
	return cmp.Or(cmp.Compare(Score(a.value), Score(b.value)), cmp.Compare(a.name, b.name))
}

func scoreValue(score float64) string {
	return string(binary.BigEndian.AppendUint64(nil, math.Float64bits(score)))
}

func clone(c Collection) sequence {
	switch c := c.(type) {
	case *List:
		return c.Clone()
	case *Set:
		return c.Clone()
	case *Hash:
		return c.Clone()
	}
	return c.(*SortedSet).Clone()
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	if got != want {
		t.Helper()
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// A version is a collection beside its model.
type version struct {
	c sequence
	m model
}

// TestModel changes collections and their clones at random. No change may reach another clone.
func TestModel(t *testing.T) {
	for _, typ := range types {
		for seed, padding := range []int{1, 40, 300, 900} {
			t.Run(fmt.Sprint(typ, "/", seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(uint64(seed), uint64(typ)))
				v := &version{c: New(typ).(sequence)}
				var old []*version
				for step := range 3000 {
					v.change(t, r, padding)
					if step%10 == 0 {
						checkShape(t, v.c)
					}
					if r.IntN(200) == 0 {
						other := &version{clone(v.c), slices.Clone(v.m)}
						if r.IntN(2) == 0 {
							v, other = other, v
						}
						old = append(old, other)
					}
				}
				for _, v := range append(old, v) {
					v.check(t, r)
					for len(v.m) > 0 {
						from := r.IntN(len(v.m))
						v.removeRange(from, from+r.IntN(len(v.m)-from+1))
						checkShape(t, v.c)
						expect(t, "the rest is equal", slices.Equal(collect(v.c.Elements(0), -1), v.m), true)
					}
					v.check(t, r)
				}
			})
		}
	}
}

func (v *version) removeRange(from, to int) {
	v.c.RemoveRange(from, to)
	v.m = slices.Delete(v.m, from, to)
}

func (v *version) change(t *testing.T, r *rand.Rand, padding int) {
	text := func() string {
		if r.IntN(100) == 0 {
			return ""
		}
		return fmt.Sprint(r.IntN(5000), strings.Repeat(".", r.IntN(padding)))
	}
	p, i := pair{name: text()}, r.IntN(len(v.m)+1)
	if r.IntN(100) == 0 {
		v.removeRange(i, min(len(v.m), i+r.IntN(30)))
		return
	}
	replace := i < len(v.m) && r.IntN(4) == 0
	if l, ok := v.c.(*List); ok {
		if replace {
			l.Set(i, []byte(p.name))
			v.m[i] = p
		} else {
			i = []int{0, i, len(v.m)}[r.IntN(3)]
			l.Insert(i, []byte(p.name))
			v.m = slices.Insert(v.m, i, p)
		}
		return
	}

	if replace {
		p.name = v.m[i].name
	}
	name, old := []byte(p.name), ""
	defer clear(name) // the collection has a copy
	if i = slices.IndexFunc(v.m, func(q pair) bool { return q.name == p.name }); i >= 0 {
		old = v.m[i].value
		v.m = slices.Delete(v.m, i, i+1)
	}
	expect(t, "Has", v.c.(interface{ Has([]byte) bool }).Has(name), i >= 0)
	if r.IntN(4) == 0 {
		expect(t, "Delete", v.c.(interface{ Delete([]byte) bool }).Delete(name), i >= 0)
		return
	}
	switch c := v.c.(type) {
	case *Set:
		expect(t, "Add", c.Add(name), i < 0)
		v.m = v.m.with(p, byHash)
	case *Hash:
		value, _ := c.Get(name)
		expect(t, "Get", value, old)
		p.value = text()
		expect(t, "Set", c.Set(name, []byte(p.value)), i < 0)
		v.m = v.m.with(p, byHash)
	case *SortedSet:
		rank, found := c.Rank(name)
		expect(t, "Rank", fmt.Sprint(rank, found), fmt.Sprint(max(i, 0), i >= 0))
		if score, found := c.Score(name); found {
			expect(t, "Score", scoreValue(score), old)
		}
		score := []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), r.NormFloat64(), r.NormFloat64()}[r.IntN(6)]
		p.value = scoreValue(score)
		expect(t, "Set", c.Set(name, score), i < 0)
		v.m = v.m.with(p, byScore)
		expect(t, "Search", v.m[c.Search(func(m string, s float64) bool { return s > score || s == score && m >= p.name })], p)
	}
}

func (v *version) check(t *testing.T, r *rand.Rand) {
	loaded := New(v.c.Type())
	for i, p := range v.m {
		name, value := v.c.At(i)
		expect(t, "At", pair{name, value}, p)
		expect(t, "Load", loaded.Load([]byte(name), []byte(value)), true)
	}
	checkShape(t, loaded)
	expect(t, "Len", v.c.Len(), len(v.m))
	expect(t, "Bytes after loading", loaded.Bytes(), v.c.Bytes())
	expect(t, "equal after loading", slices.Equal(collect(loaded.Elements(0), -1), v.m), true)

	i, n := r.IntN(len(v.m)+1), r.IntN(len(v.m)+1)
	expect(t, "Elements are equal", slices.Equal(collect(v.c.Elements(i), n), v.m[i:min(i+n, len(v.m))]), true)
	backward := collect(v.c.Backward(i-1), n)
	slices.Reverse(backward)
	expect(t, "Backward is equal", slices.Equal(backward, v.m[max(i-n, 0):i]), true)
}

// checkShape checks the rules that keep a tree low.
func checkShape(t *testing.T, c Collection) {
	c.(interface{ check(*testing.T) int }).check(t)
	if z, ok := c.(*SortedSet); ok {
		z.byName.check(t)
		expect(t, "members by name", z.byName.Len(), z.Len())
	}
}

func (tr *tree) check(t *testing.T) (height int) {
	if tr.root == (node{}) {
		return 0
	}
	expect(t, "the root has one child", tr.root.branch != nil && len(tr.root.children) == 1, false)
	return tr.root.check(t)
}

func (n node) check(t *testing.T) (height int) {
	if n.branch == nil {
		expect(t, "leaf", n, leaf(n.page, n.count))
		expect(t, "rest of the page", n.page.skip(n.count), "")
		expect(t, "the page fits", n.count == 1 || fitsPage(n.count, n.bytes), true)
		return 1
	}
	expect(t, "summary", n, n.summary())
	expect(t, "the children fit", len(n.children) <= maxChildren, true)
	height = n.children[0].check(t)
	for i, right := range n.children[1:] {
		expect(t, "height", right.check(t), height)
		if left := n.children[i]; height == 1 {
			expect(t, "two pages fit into one", fitsPage(left.count+right.count, left.bytes+right.bytes), false)
		} else {
			expect(t, "two branches fit into one", len(left.children)+len(right.children) <= maxChildren, false)
		}
	}
	return height + 1
}
