package redis

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// Patterns of BY and GET name keys that may lie in any partition. They are refused without [Env.AnyKey].
var sortCommands = []*Command{
	{Name: "sort", Level: level.Types, Group: "generic", Arity: -2, Flags: Write | DenyOOM,
		Keys: KeySpec{First: 1, Last: 1, Step: 1, Store: true}, Access: Reads, OtherAccess: ReplacesKey,
		Categories: sortCategories, run: sortKey,
		Usage:   "key [BY by-pattern] [LIMIT offset count] [GET get-pattern [GET get-pattern ...]] [ASC | DESC] [ALPHA] [STORE destination]",
		Summary: "Returns or stores the elements of a list, set or sorted set in order."},
	{Name: "sort_ro", Level: level.Types, Group: "generic", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, Categories: sortCategories, run: sortKey,
		Usage:   "key [BY by-pattern] [LIMIT offset count] [GET get-pattern [GET get-pattern ...]] [ASC | DESC] [ALPHA]",
		Summary: "Returns the elements of a list, set or sorted set in order."},
}

const sortCategories = category.Set | category.SortedSet | category.List | category.Dangerous

type sortOptions struct {
	descending, alpha, unsorted, store bool
	offset, count                      int64
	destination                        []byte
	by                                 []byte // a pattern with a star, or nil
	get                                [][]byte
}

func parseSort(c *call, anyKey bool) sortOptions {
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
			if pattern := o.next(); bytes.ContainsRune(pattern, '*') {
				c.require(anyKey, sortByDenied)
				s.by = pattern
			} else {
				s.unsorted = true
			}
		case o.take("get", 1):
			c.require(anyKey, sortGetDenied)
			s.get = append(s.get, o.next())
		default:
			s.descending = c.either(o.next(), "asc", "desc")
		}
	}
	return s
}

// sortDestination returns the key in which a SORT stores its result. It reports none if the options are invalid. It
// also reports none if they include patterns, because earlier releases logged and then rejected such commands.
func sortDestination(args [][]byte) (key []byte, ok bool) {
	var s sortOptions
	attempt(&call{command: new(Command), args: args}, func(c *call) { s = parseSort(c, false) })
	return s.destination, s.store
}

// UsesAnyKey reports whether a command needs [Env.AnyKey] with these arguments.
func (c *Command) UsesAnyKey(args [][]byte) bool {
	if c.Name != "sort" && c.Name != "sort_ro" {
		return false
	}
	for o := options(args[2:]); len(o) > 0; o.next() {
		if o.take("get", 1) || (o.take("by", 1) && bytes.ContainsRune(o[0], '*')) {
			return true
		}
		o.take("store", 1)
	}
	return false
}

// NamedKeys is [KeySpec.In], but includes the destination of a SORT with patterns.
func (c *Command) NamedKeys(args [][]byte) [][]byte {
	keys := slices.Collect(c.Keys.In(args))
	if c.UsesAnyKey(args) {
		attempt(&call{command: c, args: args}, func(c *call) {
			if s := parseSort(c, true); s.store {
				keys = append(keys, s.destination)
			}
		})
	}
	return keys
}

// lookupPattern returns what a pattern of BY or GET names for an element: the element itself for "#", the string at
// "prefix*suffix", or the hash field at "prefix*suffix->field".
func (c *call) lookupPattern(pattern []byte, element string) (value string, found bool) {
	prefix, rest, hasStar := bytes.Cut(pattern, []byte("*"))
	if !hasStar {
		if string(pattern) == "#" {
			return element, true
		}
		return "", false
	}
	suffix, field, _ := bytes.Cut(rest, []byte("->"))
	if len(field) == 0 {
		suffix = rest
	}
	key := slices.Concat(prefix, []byte(element), suffix)
	v := c.lookup(key)
	if hash, isHash := v.Collection.(*collection.Hash); isHash && len(field) > 0 {
		value, found = hash.Get(field)
		c.chargeLookup(len(field) + len(value))
		return value, found
	}
	if !v.Present || v.Collection != nil || len(field) > 0 {
		return "", false
	}
	c.chargeLookup(v.Length)
	return string(c.keys.Bytes(key, 0, v.Length)), true
}

type sortItem struct {
	number float64 // with ALPHA, this is zero unless the weight is missing
	name   string
	text   string // what ALPHA compares
}

func sortKey(c *call) {
	s := parseSort(c, c.env.AnyKey)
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
	if s.get == nil {
		s.get = [][]byte{[]byte("#")}
	}
	if !s.store {
		c.out.Array(len(items) * len(s.get))
	}
	list := new(collection.List)
	for _, item := range items {
		for _, pattern := range s.get {
			switch value, found := c.lookupPattern(pattern, item.name); {
			case s.store:
				c.chargeUpdate(len(value))
				c.reserve(elementBytes/4 + len(value))
				list.Insert(list.Len(), []byte(value))
			case found:
				c.replyElement(value)
			default:
				c.charge(1)
				c.out.Null()
			}
		}
	}
	if !s.store {
		return
	}
	c.replace(s.destination, list, "sortstore")
	c.out.Count(list.Len())
}

// order returns the elements in the order that the options ask for, at least up to the end of LIMIT.
func (s sortOptions) order(c *call, source collection.Collection) []sortItem {
	// Redis sorts a set in scripts too. Outside them, only a set of integers has an order on which clients can rely.
	isUnsortedSet := s.unsorted && source.Type() == collection.SetType
	if isUnsortedSet && (s.store || (c.env.Level >= level.Redelivery && !isSmallIntegerSet(source))) {
		s.unsorted, s.alpha, s.by = false, true, nil // a set has no order to keep
	}
	// The charge does not count actual comparisons, because their number may differ between Go releases.
	c.chargeEach(source.Len()+source.Bytes()/bytesPerStep, 1+bits.Len(uint(source.Len())))
	c.reserveEach(source.Len(), elementBytes)
	items := make([]sortItem, 0, source.Len())
	for name := range c.names(source) {
		c.env.pace(filterSteps)
		item := sortItem{name: name}
		weight, found := name, true
		if s.by != nil && !s.unsorted {
			weight, found = c.lookupPattern(s.by, name)
		}
		switch {
		case s.unsorted:
		case s.alpha && !found:
			item.number = -1
		case s.alpha:
			c.reserve(len(weight))
			item.text = weight
		case found:
			item.number = c.sortNumber(weight)
		}
		items = append(items, item)
	}
	if !s.unsorted {
		return s.sort(c, items)
	}
	if s.descending {
		slices.Reverse(items)
	}
	return items
}

// sort returns the items in order. It may drop those after the end of LIMIT.
func (s sortOptions) sort(c *call, items []sortItem) []sortItem {
	compare := func(a, b sortItem) int {
		c.env.pace(1)
		if s.descending {
			return b.compare(&a)
		}
		return a.compare(&b)
	}
	few := int64(len(items) / 8)
	if s.count > 0 && s.count < few && s.offset < few {
		items = keepLowest(items, int(max(s.offset, 0)+s.count), compare)
	}
	slices.SortFunc(items, compare)
	return items
}

func (a *sortItem) compare(b *sortItem) int {
	if a.number != b.number {
		return cmp.Compare(a.number, b.number)
	}
	if order := strings.Compare(a.text, b.text); order != 0 {
		return order
	}
	return strings.Compare(a.name, b.name)
}

// keepLowest returns fewer than 2n items, which include the lowest n. It overwrites items.
func keepLowest(items []sortItem, n int, compare func(a, b sortItem) int) []sortItem {
	kept := items[:n]
	slices.SortFunc(kept, compare)
	for _, item := range items[n:] {
		if compare(item, kept[n-1]) < 0 {
			kept = append(kept, item)
		}
		if len(kept) == 2*n {
			slices.SortFunc(kept, compare)
			kept = kept[:n]
		}
	}
	return kept
}

// sortNumber parses a weight. It rejects values that strtod reports as out of range, which include subnormal numbers.
func (c *call) sortNumber(name string) float64 {
	n := c.lenientNumeral([]byte(name), sortNotANumber)
	c.require(!n.overflows && (max(n.value, -n.value) >= 0x1p-1022 || n.isZero()), sortNotANumber)
	return n.value
}
