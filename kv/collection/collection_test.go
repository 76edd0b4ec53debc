package collection

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// A sequence is the interface that lists, sets, hashes and sorted sets share.
type sequence interface {
	Collection
	At(int) (string, string)
	Backward(int) iter.Seq2[string, string]
	RemoveRange(from, to int)
}

var types = []Type{ListType, SetType, HashType, SortedSetType}

// A model lists the elements that a collection should have, in order.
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

// A version pairs a collection with its model.
type version struct {
	c sequence
	m model
}

// randomSteps returns how many random changes a test makes to one collection.
func randomSteps() int {
	if testing.Short() {
		return 600
	}
	return 3000
}

// TestModel changes collections and their clones at random. No change may reach another clone.
func TestModel(t *testing.T) {
	for _, typ := range types {
		for seed, padding := range []int{1, 40, 300, 900} {
			t.Run(fmt.Sprint(typ, "/", seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(uint64(seed), uint64(typ)))
				v := &version{c: New(typ).(sequence)}
				var old []*version
				for step := range randomSteps() {
					v.change(t, r, padding)
					if step%25 == 0 {
						checkShape(t, v.c)
					}
					if r.IntN(400) == 0 {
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
		if r.IntN(2) == 0 {
			var l Lookup
			c.Find(name, &l)
			expect(t, "Find", fmt.Sprint(l.Value, l.Found), fmt.Sprint(old, i >= 0))
			c.PutFound(&l, name, []byte(p.value), PutOptions{})
		} else {
			expect(t, "Set", c.Set(name, []byte(p.value)), i < 0)
		}
		v.m = v.m.with(p, byHash)
	case *SortedSet:
		rank, found := c.Rank(name)
		expect(t, "Rank", fmt.Sprint(rank, found), fmt.Sprint(max(i, 0), i >= 0))
		if score, found := c.Score(name); found {
			expect(t, "Score", scoreValue(score), old)
		}
		score := []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), r.NormFloat64(), r.NormFloat64()}[r.IntN(6)]
		p.value = scoreValue(score)
		if score == 0 {
			p.value = scoreValue(0)
		}
		expect(t, "Set", c.Set(name, score), i < 0)
		v.m = v.m.with(p, byScore)
		expect(t, "Search", v.m[c.Search(func(m string, s float64) bool { return s > score || (s == score && m >= p.name) })], p)
	}
}

func (v *version) check(t *testing.T, r *rand.Rand) {
	loaded := New(v.c.Type())
	var bulk Loader
	bulk.Begin(v.c.Type())
	for i, p := range v.m {
		name, value := v.c.At(i)
		expect(t, "At", pair{name, value}, p)
		expect(t, "Load", loaded.Load([]byte(name), []byte(value)), true)
		expect(t, "Add", bulk.Add([]byte(name), []byte(value)), true)
	}
	expect(t, "Len", v.c.Len(), len(v.m))
	copies := []Collection{loaded, bulk.End()}
	if packed, ok := Pack(v.c); ok {
		expect(t, "Bytes when packed", packed.Bytes(), v.c.Bytes())
		copies = append(copies, packed.Unpack())
	}
	for _, loaded := range copies {
		expect(t, "Type after loading", loaded.Type(), v.c.Type())
		checkShape(t, loaded)
		expect(t, "Bytes after loading", loaded.Bytes(), v.c.Bytes())
		expect(t, "equal after loading", slices.Equal(collect(loaded.Elements(0), -1), v.m), true)
	}

	i, n := r.IntN(len(v.m)+1), r.IntN(len(v.m)+1)
	expect(t, "Elements are equal", slices.Equal(collect(v.c.Elements(i), n), v.m[i:min(i+n, len(v.m))]), true)
	backward := collect(v.c.Backward(i-1), n)
	slices.Reverse(backward)
	expect(t, "Backward is equal", slices.Equal(backward, v.m[max(i-n, 0):i]), true)
}

func TestLoadRefuses(t *testing.T) {
	low, high := pair{name: "a"}, pair{name: "b"}
	if byHash(low, high) > 0 {
		low, high = high, low
	}
	one, two := scoreValue(1), scoreValue(2)
	for name, test := range map[string]struct {
		typ         Type
		first, next pair
	}{
		"value in a list":      {ListType, low, pair{"b", "v"}},
		"value in a set":       {SetType, low, pair{high.name, "v"}},
		"repeated member":      {SetType, low, low},
		"members out of order": {SetType, high, low},
		"repeated field":       {HashType, pair{"a", "1"}, pair{"a", "2"}},
		"two scores":           {SortedSetType, pair{"a", one}, pair{"a", two}},
		"scores out of order":  {SortedSetType, pair{"a", two}, pair{"b", one}},
		"ties out of order":    {SortedSetType, pair{"b", one}, pair{"a", one}},
		"short score":          {SortedSetType, pair{"a", one}, pair{"b", two[:7]}},
		"not a number":         {SortedSetType, pair{"a", one}, pair{"b", scoreValue(math.NaN())}},
		"negative zero":        {SortedSetType, pair{"a", scoreValue(-1)}, pair{"b", scoreValue(math.Copysign(0, -1))}},
	} {
		c := New(test.typ)
		expect(t, name+", first", c.Load([]byte(test.first.name), []byte(test.first.value)), true)
		bytes := c.Bytes()
		expect(t, name, c.Load([]byte(test.next.name), []byte(test.next.value)), false)
		expect(t, name+", bytes", c.Bytes(), bytes)

		var bulk Loader
		bulk.Begin(test.typ)
		expect(t, name+", first in bulk", bulk.Add([]byte(test.first.name), []byte(test.first.value)), true)
		expect(t, name+", in bulk", bulk.Add([]byte(test.next.name), []byte(test.next.value)), false)
	}
}

// TestHashIsFormat pins the hash function, XXH64, because it defines the order of elements in released snapshots.
func TestHashIsFormat(t *testing.T) {
	expect(t, "hash", hashOf([]byte("a")), 0xd24ec4f1a98c6e5b>>11)
}

// TestBytesAreReplicated pins the size estimates, because replicas of different releases must agree on them.
func TestBytesAreReplicated(t *testing.T) {
	for n, want := range map[int]int{1: 96, 10: 384, 32: 1328, 33: 2720, 1000: 79168} {
		expect(t, fmt.Sprint("a sorted set of ", n), filled(SortedSetType, n).Bytes(), want)
	}
}

func TestFrozen(t *testing.T) {
	for _, typ := range types {
		t.Run(typ.String(), func(t *testing.T) {
			c := filled(typ, 100)
			c.Freeze()
			clone(c).RemoveRange(0, 50)
			defer func() {
				expect[any](t, "panic", recover(), "collection: a frozen collection is changed")
				expect(t, "Len", c.Len(), 100)
				checkShape(t, c)
			}()
			add(c, 100)
		})
	}
}

// TestScan changes a table between the steps of a scan. The names collide in groups of ten.
func TestScan(t *testing.T) {
	const names = 2000
	r := rand.New(rand.NewPCG(1, 2))
	var tb table
	for _, i := range r.Perm(names) {
		tb.put(uint64(i/10), nameOf(i), nil)
	}
	seen := map[string]int{}
	for cursor := uint64(0); ; {
		count := 1 + r.IntN(30)
		cursor = tb.Scan(cursor, count, func(name, _ string) { seen[name]++; count-- })
		if cursor == 0 {
			break
		}
		expect(t, "visited the count and less than ten more", -10 < count && count <= 0, true)
		for range 20 {
			odd := r.IntN(names) | 1
			if _, found := tb.remove(uint64(odd/10), nameOf(odd)); !found {
				tb.put(uint64(odd/10), nameOf(odd), nil)
			}
		}
	}
	for i := range names {
		if n := seen[string(nameOf(i))]; n > 1 || (n == 0 && i%2 == 0) {
			t.Fatalf("name %d was visited %d times", i, n)
		}
	}
}

// TestSortedSetIndex keeps a sorted set near the size at which it gets and loses its index.
func TestSortedSetIndex(t *testing.T) {
	r, v := rand.New(rand.NewPCG(1, 2)), &version{c: new(SortedSet)}
	for range randomSteps() {
		before := &version{clone(v.c), slices.Clone(v.m)}
		v.change(t, r, 40)
		if len(v.m) > 30 {
			v.removeRange(10, 20)
		}
		checkShape(t, v.c)
		before.check(t, r)

		// A cursor means the same with and without the index.
		cursor, rest := r.Uint64N(1<<53), model{}
		next := v.c.(*SortedSet).Scan(cursor, len(v.m), func(name, value string) { rest = rest.with(pair{name, value}, byScore) })
		want := slices.DeleteFunc(slices.Clone(v.m), func(p pair) bool { return hashOf([]byte(p.name)) < cursor })
		expect(t, "the scan visits the rest", next == 0 && slices.Equal(rest, want), true)
	}
}

// TestBulk builds collections with the bulk constructors, and then changes them element by element.
func TestBulk(t *testing.T) {
	for seed := range uint64(24) {
		r, padding := rand.New(rand.NewPCG(seed, 1)), []int{1, 40, 900}[seed%3]
		set, sorted := &version{c: new(Set)}, &version{c: new(SortedSet)}
		for range 1 << (seed / 2) {
			set.change(t, r, padding)
			sorted.change(t, r, padding)
		}
		members, scores := map[string]string{}, map[string]float64{}
		maps.Insert(members, set.c.Elements(0))
		for _, p := range sorted.m {
			scores[p.name] = Score(p.value)
		}
		from := r.IntN(len(sorted.m) + 1)
		to := from + r.IntN(len(sorted.m)-from+1)
		for _, v := range []*version{
			{CollectSet(maps.Keys(members)), set.m},
			{CollectSortedSet(maps.All(scores)), slices.Clone(sorted.m)},
			{sorted.c.(*SortedSet).Without(from, to), slices.Concat(sorted.m[:from], sorted.m[to:])},
			sorted,
		} {
			checkShape(t, v.c)
			for range 200 {
				v.change(t, r, padding)
			}
			v.check(t, r)
		}
	}
}

// TestCopies limits the bytes that one change allocates.
func TestCopies(t *testing.T) {
	const n = 30_000
	large, long := filled(ListType, n).(*List), new(List)
	long.Insert(0, make([]byte, 8<<20))
	var collided tree
	for i := range n {
		collided.put(1, nameOf(2*i), nil)
	}
	for _, test := range []struct {
		name   string
		bytes  uint64
		change func(i int)
	}{
		{"a new clone copies a path", 4096, func(i int) { large = large.Clone(); large.Insert(n/2, nameOf(i)) }},
		{"later changes copy a page", 700, func(i int) { large.Set(n/2, nameOf(i)) }},
		{"equal hashes", 4096, func(i int) { collided = collided.clone(); collided.put(1, nameOf(n+2*i+1), nil) }},
		{"neighbours of a long element", 1024, func(i int) {
			long = long.Clone()
			long.Insert(i%2, nameOf(i))
			long.RemoveRange(i%2, i%2+1)
		}},
	} {
		const changes = 100
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range changes {
			test.change(i)
		}
		runtime.ReadMemStats(&after)
		if bytes := (after.TotalAlloc - before.TotalAlloc) / changes; bytes > test.bytes {
			t.Errorf("%s: %d bytes, want at most %d", test.name, bytes, test.bytes)
		}
	}
}

// checkShape checks the invariants that keep a tree's height logarithmic.
func checkShape(t *testing.T, c Collection) {
	if h, ok := c.(*Hash); ok {
		c = h.Indexed()
	}
	c.(interface{ check(*testing.T) int }).check(t)
	if z, ok := c.(*SortedSet); ok {
		expect(t, "has an index", z.byName != nil, z.needsIndex())
		if z.byName != nil {
			z.byName.check(t)
			expect(t, "members by name", z.byName.Len(), z.Len())
		}
	}
	if l, ok := c.(*List); ok && l.listEnds != nil {
		for _, end := range []listEnd{l.front, l.back} {
			expect(t, "elements at an end", end.page.count(), end.count)
			expect(t, "the end fits", end.count == 1 || fitsPage(end.count, len(end.page)), true)
		}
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
		left := n.children[i]
		if height == 1 {
			expect(t, "two pages fit into one", fitsPage(left.count+right.count, left.bytes+right.bytes), false)
		} else {
			expect(t, "two branches fit into one", len(left.children)+len(right.children) <= maxChildren, false)
		}
	}
	return height + 1
}
