package collection

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A queueVersion is a list that changes at its ends nearly always, and often becomes short.
type queueVersion struct{ version }

func (v *queueVersion) successor(u *Undo) modeled {
	return &queueVersion{version{edit(v.c, u), slices.Clone(v.m)}}
}

func (v *queueVersion) runCommand(t *testing.T, r *rand.Rand, padding int) {
	n := 1 + r.IntN(2)*r.IntN(6)
	switch choice := r.IntN(200); {
	case choice == 0:
		v.removeRange(r.IntN(len(v.m)+1), len(v.m))
	case choice < 4:
		v.change(t, r, padding)
	case choice < 10:
		v.check(t, r)
	case choice < 95:
		n = min(n, len(v.m))
		from := r.IntN(2) * (len(v.m) - n)
		v.removeRange(from, from+n)
	default:
		for range n {
			i, element := r.IntN(2)*len(v.m), fmt.Sprint(r.IntN(1000), strings.Repeat(".", r.IntN(2*padding)))
			v.c.(*List).Insert(i, []byte(element))
			v.m = slices.Insert(v.m, i, pair{name: element})
		}
	}
}

func TestAQueueRarelyChangesItsTree(t *testing.T) {
	const steps = 1000
	l, changes := filled(ListType, 10_000).(*List), 0
	for i := range steps {
		before := l.root
		l.Insert(0, nameOf(i))
		l.RemoveRange(l.Len()-1, l.Len())
		if l.root != before {
			changes++
		}
	}
	if changes > steps/8 {
		t.Errorf("the tree has changed in %d of %d steps", changes, steps)
	}
}
