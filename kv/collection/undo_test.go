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

// TestUndoModel uses an Undo as a store does. Each batch has commands that are rolled back or merged, and is itself
// rolled back or committed. Some batches exceed the Undo's limits. Frozen versions must never change.
func TestUndoModel(t *testing.T) {
	for _, typ := range types {
		for seed, padding := range []int{10, 400} {
			t.Run(fmt.Sprint(typ, "/", seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(uint64(seed), uint64(typ)))
				v, u := version{c: New(typ).(sequence)}, new(Undo)
				var frozen []version
				mustMatch := func(v version) {
					checkShape(t, v.c)
					expect(t, "the content is equal", slices.Equal(collect(v.c.Elements(0), -1), v.m), true)
				}
				for batch := range randomSteps() / 40 {
					committed := v
					for range []int{1, 4, 30, 30, 300}[batch%5] {
						mark, next := u.Mark(), version{edit(v.c, u), slices.Clone(v.m)}
						next.runCommand(t, r, padding)
						if r.IntN(20) == 0 {
							u.Rollback(mark)
							mustMatch(v)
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
					mustMatch(v)
					if r.IntN(8) == 0 {
						v.c.Freeze()
						frozen = append(frozen, v)
					}
				}
				for _, v := range frozen {
					mustMatch(v)
				}
			})
		}
	}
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
