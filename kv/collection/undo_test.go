package collection

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func edit(c Collection, u *Undo) sequence {
	switch c := c.(type) {
	case *List:
		return Edit(c, u)
	case *Set:
		return Edit(c, u)
	case *Hash:
		return Edit(c, u)
	}
	return Edit(c.(*SortedSet), u)
}

// A modeled is a collection of any type together with a plain model of it.
type modeled interface {
	// successor returns the result of Edit, with a copy of the model.
	successor(*Undo) modeled
	// runCommand makes random changes to both. The padding is the length up to which elements vary.
	runCommand(t *testing.T, r *rand.Rand, padding int)
	mustMatch(*testing.T)
	freeze()
}

// TestUndoModel uses an Undo as a store does. Each batch has commands that are rolled back or merged, and is itself
// rolled back or committed. Some batches exceed the Undo's limits. Frozen versions, such as a snapshot holds, must never
// change.
func TestUndoModel(t *testing.T) {
	subjects := []struct {
		name  string
		empty modeled
	}{
		{"list", &version{c: new(List)}},
		{"set", &version{c: new(Set)}},
		{"hash", &version{c: new(Hash)}},
		{"zset", &version{c: new(SortedSet)}},
		{"queue", &queueVersion{version{c: new(List)}}},
		{"record", &recordVersion{h: new(Hash)}},
		{"stream", &streamVersion{s: new(Stream)}},
	}
	for i, subject := range subjects {
		for seed, padding := range []int{10, 400} {
			t.Run(fmt.Sprint(subject.name, "/", seed), func(t *testing.T) {
				runBatches(t, rand.New(rand.NewPCG(uint64(seed), uint64(i+1))), subject.empty.successor(nil), padding)
			})
		}
	}
}

func runBatches(t *testing.T, r *rand.Rand, v modeled, padding int) {
	u := new(Undo)
	var frozen []modeled
	for batch := range randomSteps() / 40 {
		committed := v
		for range []int{1, 4, 30, 30, 300}[batch%5] {
			mark, next := u.Mark(), v.successor(u)
			next.runCommand(t, r, padding)
			if r.IntN(20) == 0 {
				u.Rollback(mark)
				v.mustMatch(t)
				continue
			}
			u.Merge(mark)
			v = next
		}
		if r.IntN(3) == 0 {
			u.Rollback(0)
			v = committed
		}
		u.Commit()
		v.mustMatch(t)
		if r.IntN(8) == 0 {
			v.freeze()
			frozen = append(frozen, v)
		}
	}
	for _, v := range frozen {
		v.mustMatch(t)
	}
}

func (v *version) successor(u *Undo) modeled { return &version{edit(v.c, u), slices.Clone(v.m)} }

func (v *version) freeze() { v.c.Freeze() }

func (v *version) mustMatch(t *testing.T) {
	checkShape(t, v.c)
	expect(t, "the content is equal", slices.Equal(collect(v.c.Elements(0), -1), v.m), true)
}

// runCommand makes random changes, or works at the end of the collection as a queue does.
func (v *version) runCommand(t *testing.T, r *rand.Rand, padding int) {
	if n := len(v.m); n > 0 && r.IntN(3) == 0 {
		v.removeRange(n-1, n)
		return
	}
	for range 1 + r.IntN(2)*r.IntN(8) {
		v.change(t, r, padding)
	}
}
