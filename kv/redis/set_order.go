package redis

import (
	"cmp"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// maxOrderedIntegers is the size up to which Redis returns a set of integers in ascending order.
const maxOrderedIntegers = 512

func isSmallIntegerSet(set collection.Collection) bool {
	if set.Len() > maxOrderedIntegers {
		return false
	}
	for member := range set.Elements(0) {
		if _, isInteger := ParseInt(member); !isInteger {
			return false
		}
	}
	return true
}

// inSetOrder yields members in ascending order if they are a small set of integers, and otherwise as they come.
func (c *call) inSetOrder(members iter.Seq[string]) iter.Seq[string] {
	if c.env.Level < level.Standalone {
		return members
	}
	type integer struct {
		value int64
		text  string
	}
	return func(yield func(string) bool) {
		var held []integer
		release := func() bool {
			for _, n := range held {
				if !yield(n.text) {
					return false
				}
			}
			held = nil
			return true
		}
		small := true
		for member := range members {
			if small {
				n, isInteger := ParseInt(member)
				if small = isInteger && len(held) < maxOrderedIntegers; small {
					held = append(held, integer{n, member})
					continue
				}
			}
			if !release() || !yield(member) {
				return
			}
		}
		c.chargeEach(len(held), filterSteps)
		slices.SortFunc(held, func(a, b integer) int { return cmp.Compare(a.value, b.value) })
		release()
	}
}

// names yields the names of a collection in the order in which clients see them.
func (c *call) names(of collection.Collection) iter.Seq[string] {
	all := func(yield func(string) bool) {
		for name := range of.Elements(0) {
			if !yield(name) {
				return
			}
		}
	}
	if of.Type() == collection.SetType && of.Len() <= maxOrderedIntegers {
		return c.inSetOrder(all)
	}
	return all
}
