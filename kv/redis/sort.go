package redis

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
)

// Patterns of BY and GET name keys that may lie in any partition. They are refused, as in Redis Cluster.
var sortCommands = []*Command{
	{Name: "sort", Arity: -2, Flags: Write | DenyOOM, Keys: KeySpec{First: 1, Last: 1, Step: 1, Store: true}, Group: "generic",
		run:     sortKey,
		Usage:   "key [BY nosort] [LIMIT offset count] [ASC | DESC] [ALPHA] [STORE destination]",
		Summary: "Returns or stores the elements of a list, set or sorted set in order."},
	{Name: "sort_ro", Arity: -2, Flags: ReadOnly, Keys: oneKey, Group: "generic", run: sortKey,
		Usage:   "key [BY nosort] [LIMIT offset count] [ASC | DESC] [ALPHA]",
		Summary: "Returns the elements of a list, set or sorted set in order."},
}

type sortOptions struct {
	descending, alpha, unsorted, store bool
	offset, count                      int64
	destination                        []byte
}

func parseSort(c *call) sortOptions {
	s := sortOptions{count: -1}
	for o := options(c.args[2:]); len(o) > 0; {
		switch {
		case o.take("alpha", 0):
			s.alpha = true
		case o.take("limit", 2):
			s.offset, s.count = c.integer(o.next()), c.integer(o.next())
		case !c.command.Is(ReadOnly) && o.take("store", 1):
			s.store, s.destination = true, o.next()
		case o.take("by", 1):
			c.require(!bytes.ContainsRune(o.next(), '*'), sortByDenied)
			s.unsorted = true
		case o.take("get", 1):
			c.fail(sortGetDenied)
		default:
			s.descending = c.either(o.next(), "asc", "desc")
		}
	}
	return s
}

// sortDestination returns the key that a SORT stores at. One with wrong options has none.
func sortDestination(args [][]byte) (key []byte, ok bool) {
	var s sortOptions
	attempt(&call{command: new(Command), args: args}, func(c *call) { s = parseSort(c) })
	return s.destination, s.store
}

type sortItem struct {
	number float64 // zero with ALPHA
	name   string
}

func sortKey(c *call) {
	s := parseSort(c)
	var items []sortItem
	if v := c.lookup(c.args[1]); v.Present {
		c.require(v.Collection != nil, WrongType)
		t := v.Collection.Type()
		c.require(t == collection.ListType || t == collection.SetType || t == collection.SortedSetType, WrongType)
		items = s.order(c, v.Collection)
	}
	items = items[min(max(s.offset, 0), int64(len(items))):]
	if s.count >= 0 {
		items = items[:min(s.count, int64(len(items)))]
	}
	if !s.store {
		c.out.Array(len(items))
		for _, item := range items {
			c.replyElement(item.name)
		}
		return
	}
	list := new(collection.List)
	for i, item := range items {
		c.chargeUpdate(len(item.name))
		list.Insert(i, []byte(item.name))
	}
	c.replace(s.destination, list, "sortstore")
	c.out.Count(list.Len())
}

// order returns all elements in the order that the options ask for.
func (s sortOptions) order(c *call, source collection.Collection) []sortItem {
	if s.unsorted && s.store && source.Type() == collection.SetType {
		s.unsorted, s.alpha = false, true // a set has no order to keep
	}
	// The charge is not by comparison, since their number may differ between releases of Go.
	c.chargeEach(source.Len()+source.Bytes()/bytesPerStep, 1+bits.Len(uint(source.Len())))
	items := make([]sortItem, 0, source.Len())
	for name := range source.Elements(0) {
		c.env.pace(filterSteps)
		item := sortItem{name: name}
		if !s.unsorted && !s.alpha {
			item.number = c.sortNumber(name)
		}
		items = append(items, item)
	}
	if !s.unsorted {
		slices.SortFunc(items, func(a, b sortItem) int {
			c.env.pace(1)
			return cmp.Or(cmp.Compare(a.number, b.number), strings.Compare(a.name, b.name))
		})
	}
	if s.descending {
		slices.Reverse(items)
	}
	return items
}

// sortNumber refuses what strtod reports as out of range, which includes subnormal numbers.
func (c *call) sortNumber(name string) float64 {
	n := c.lenientNumeral([]byte(name), sortNotANumber)
	c.require(!n.overflows && (max(n.value, -n.value) >= 0x1p-1022 || n.isZero()), sortNotANumber)
	return n.value
}
