package redis

import (
	"cmp"
	"iter"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var listCommands = []*Command{
	{Name: "lpush", Level: level.Types, Group: "list", Arity: -3, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: left.push,
		Usage: "key element [element ...]", Summary: "Adds elements at the head of a list."},
	{Name: "rpush", Level: level.Types, Group: "list", Arity: -3, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: right.push,
		Usage: "key element [element ...]", Summary: "Adds elements at the tail of a list."},
	{Name: "lpushx", Level: level.Types, Group: "list", Arity: -3, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: left.pushIfPresent,
		Usage: "key element [element ...]", Summary: "Adds elements at the head of a list that exists."},
	{Name: "rpushx", Level: level.Types, Group: "list", Arity: -3, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: right.pushIfPresent,
		Usage: "key element [element ...]", Summary: "Adds elements at the tail of a list that exists."},
	{Name: "lpop", Level: level.Types, Group: "list", Arity: -2, Flags: Write | Fast | Counted | ListPop,
		Keys: oneKey, Access: Reads | Deletes, run: left.pop,
		Usage: "key [count]", Summary: "Pops elements from the head of a list."},
	{Name: "rpop", Level: level.Types, Group: "list", Arity: -2, Flags: Write | Fast | Counted | ListPop,
		Keys: oneKey, Access: Reads | Deletes, run: right.pop,
		Usage: "key [count]", Summary: "Pops elements from the tail of a list."},
	{Name: "blpop", Level: level.Types, Group: "list", Arity: -3, Flags: Write | NoScript | Blocking | ListPop,
		Keys: keysBeforeTimeout, Access: Reads | Deletes,
		run: left.blockingPop, wait: waitForAny(collection.ListType), remote: remotePop,
		Usage: "key [key ...] timeout", Summary: "Pops the head of the first non-empty list, or blocks until there is one."},
	{Name: "brpop", Level: level.Types, Group: "list", Arity: -3, Flags: Write | NoScript | Blocking | ListPop,
		Keys: keysBeforeTimeout, Access: Reads | Deletes,
		run: right.blockingPop, wait: waitForAny(collection.ListType), remote: remotePop,
		Usage: "key [key ...] timeout", Summary: "Pops the tail of the first non-empty list, or blocks until there is one."},
	{Name: "lmpop", Level: level.Types, Group: "list", Arity: -4, Flags: Write | ListPop,
		Keys: KeySpec{CountAt: 1}, Access: Reads | Deletes, run: lmpop, remote: remoteMultiPop(parseLmpop),
		Usage: "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]", Summary: "Pops elements from the first non-empty list."},
	{Name: "blmpop", Level: level.Types, Group: "list", Arity: -5, Flags: Write | Blocking | ListPop,
		Keys: KeySpec{CountAt: 2}, Access: Reads | Deletes,
		run: lmpop, wait: func(c *call) Wait { return parseLmpop(c).Wait }, remote: remoteMultiPop(parseLmpop),
		Usage:   "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
		Summary: "Pops elements from the first non-empty list, or blocks until there is one."},
	{Name: "lmove", Level: level.Types, Group: "list", Arity: 5, Flags: Write | DenyOOM,
		Keys: twoKeys, Access: Reads | Deletes, OtherAccess: Inserts, run: lmove, remote: remoteLmove,
		Usage: "source destination <LEFT | RIGHT> <LEFT | RIGHT>", Summary: "Moves an element from one list to another."},
	{Name: "blmove", Level: level.Types, Group: "list", Arity: 6, Flags: Write | DenyOOM | NoScript | Blocking,
		Keys: twoKeys, Access: Reads | Deletes, OtherAccess: Inserts, run: lmove, wait: waitForMove, remote: remoteLmove,
		Usage:   "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
		Summary: "Moves an element from one list to another, or blocks until there is one."},
	{Name: "rpoplpush", Level: level.Types, Group: "list", Arity: 3, Flags: Write | DenyOOM,
		Keys: twoKeys, Access: Reads | Deletes, OtherAccess: Inserts, run: lmove, remote: remoteLmove,
		Usage: "source destination", Summary: "Moves the tail of one list to the head of another."},
	{Name: "brpoplpush", Level: level.Types, Group: "list", Arity: 4, Flags: Write | DenyOOM | NoScript | Blocking,
		Keys: twoKeys, Access: Reads | Deletes, OtherAccess: Inserts, run: lmove, wait: waitForMove, remote: remoteLmove,
		Usage: "source destination timeout", Summary: "Moves the tail of one list to the head of another, or blocks until there is one."},
	{Name: "llen", Level: level.Types, Group: "list", Arity: 2, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: cardinality[collection.List],
		Usage: "key", Summary: "Counts the elements of a list."},
	{Name: "lindex", Level: level.Types, Group: "list", Arity: 3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: lindex,
		Usage: "key index", Summary: "Returns the element at a position of a list."},
	{Name: "lset", Level: level.Types, Group: "list", Arity: 4, Flags: Write | DenyOOM | Short,
		Keys: oneKey, Access: Updates, run: lset,
		Usage: "key index element", Summary: "Replaces the element at a position of a list."},
	{Name: "lrange", Level: level.Types, Group: "list", Arity: 4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: lrange,
		Usage: "key start stop", Summary: "Returns a range of a list."},
	{Name: "ltrim", Level: level.Types, Group: "list", Arity: 4, Flags: Write | Short,
		Keys: oneKey, Access: Deletes, run: ltrim,
		Usage: "key start stop", Summary: "Trims a list to a range."},
	{Name: "linsert", Level: level.Types, Group: "list", Arity: 5, Flags: Write | DenyOOM,
		Keys: oneKey, Access: Inserts, run: linsert,
		Usage: "key <BEFORE | AFTER> pivot element", Summary: "Inserts an element before or after another element of a list."},
	{Name: "lrem", Level: level.Types, Group: "list", Arity: 4, Flags: Write,
		Keys: oneKey, Access: Deletes, run: lrem,
		Usage: "key count element", Summary: "Removes occurrences of an element from a list."},
	{Name: "lpos", Level: level.Types, Group: "list", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: lpos,
		Usage: "key element [RANK rank] [COUNT num-matches] [MAXLEN len]", Summary: "Finds an element in a list."},
}

// A side is one end of a list.
type side bool

const left, right side = false, true

// walk yields the positions and elements of a list, starting at this side.
func (s side) walk(list *collection.List) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		i, step := 0, 1
		visit := func(element, _ string) bool {
			i += step
			return yield(i-step, element)
		}
		if s == right { // these direct calls allocate nothing
			i, step = list.Len()-1, -1
			list.Backward(i)(visit)
		} else {
			list.Elements(i)(visit)
		}
	}
}

// start returns where the n elements at this side begin.
func (s side) start(list *collection.List, n int) int {
	if s == right {
		return list.Len() - n
	}
	return 0
}

// add adds elements to the list at key, and returns its length.
func (s side) add(c *call, key []byte, elements ...[]byte) int {
	list := collection.Edit(find[collection.List](c, key), c.env.Undo)
	for _, element := range elements {
		c.chargeUpdate(len(element))
		if moving := c.env.MovingElement; moving.Equals(element) {
			list.InsertElement(s.start(list, 0), moving)
		} else {
			list.Insert(s.start(list, 0), element)
		}
	}
	c.update(key, list, s.choose("lpush", "rpush"))
	return list.Len()
}

// elementAt returns an element that is about to leave a list. A long one becomes [Env.MovingElement].
func (c *call) elementAt(list *collection.List, i int) string {
	element := list.ElementAt(i)
	text := element.Text()
	if c.env.LongStrings.Accepts(len(text)) {
		c.env.MovingElement = element
	}
	return text
}

// A Keeper keeps popped elements, so that they can return to their list if the reply is lost.
type Keeper interface {
	// Covers reports whether the elements of a key are kept.
	Covers(key []byte) bool
	// Keep receives a list that is about to lose its first or last n elements.
	Keep(key []byte, list *collection.List, n int, fromTail bool)
}

// take removes n elements of the list, which is at key, and replies with each. It overwrites list.
func (s side) take(c *call, key []byte, list *collection.List, n int) {
	if n == 0 {
		return
	}
	c.charge(updateSteps)
	from := s.start(list, n)
	if n == 1 { // a walk from the right would first find every element of the last page
		c.replyElement(c.elementAt(list, from))
	} else {
		left := n
		for _, element := range s.walk(list) {
			c.replyElement(element)
			if left--; left == 0 {
				break
			}
		}
	}
	if keeper := c.env.Keeper; keeper != nil && keeper.Covers(key) {
		c.charge(n * updateSteps)
		keeper.Keep(key, list, n, s == right)
	}
	rest := collection.Edit(list, c.env.Undo)
	rest.RemoveRange(from, from+n)
	c.update(key, rest, s.choose("lpop", "rpop"))
}

// takeArray is like take, but replies with an array of up to count elements.
func (s side) takeArray(c *call, key []byte, list *collection.List, count int) {
	count = min(count, list.Len())
	c.out.Array(count)
	s.take(c, key, list, count)
}

func (s side) push(c *call) { c.out.Count(s.add(c, c.args[1], c.args[2:]...)) }

func (s side) pushIfPresent(c *call) {
	if find[collection.List](c, c.args[1]).Len() == 0 {
		c.out.Count(0)
		return
	}
	s.push(c)
}

func (s side) pop(c *call) {
	c.requireArity(len(c.args) <= 3)
	key, count, counted := c.args[1], 1, len(c.args) == 3
	if counted {
		count = c.atLeast(c.args[2], 0, notPositive)
	}
	switch list := find[collection.List](c, key); {
	case list.Len() == 0 && counted:
		c.out.NullArray()
	case list.Len() == 0:
		c.out.Null()
	case counted:
		s.takeArray(c, key, list, count)
	default:
		s.take(c, key, list, 1)
	}
}

func (s side) blockingPop(c *call) {
	popFirst(c, c.command.wait(c).Keys, func(key []byte, list *collection.List) {
		c.out.Array(2)
		c.out.Bulk(key)
		s.take(c, key, list, 1)
	})
}

func parseLmpop(c *call) multiPop { return c.multiPop(collection.ListType, "left", "right") }

func lmpop(c *call) {
	p := parseLmpop(c)
	popFirst(c, p.Keys, func(key []byte, list *collection.List) {
		c.out.Array(2)
		c.out.Bulk(key)
		side(p.fromBack).takeArray(c, key, list, p.count)
	})
}

// parseMove reads the arguments of LMOVE, RPOPLPUSH and their blocking forms.
func parseMove(c *call) (from, to side, w Wait) {
	from, to = right, left
	if len(c.args) >= 5 {
		from, to = side(c.either(c.args[3], "left", "right")), side(c.either(c.args[4], "left", "right"))
	}
	if c.command.Is(Blocking) {
		w = Wait{Keys: c.args[1:2], Type: collection.ListType, Timeout: c.timeout(c.args[len(c.args)-1])}
	}
	return from, to, w
}

func waitForMove(c *call) Wait {
	_, _, w := parseMove(c)
	return w
}

func lmove(c *call) {
	from, to, _ := parseMove(c)
	source, destination := c.args[1], c.args[2]
	list := find[collection.List](c, source)
	if list.Len() == 0 {
		c.wouldBlock = c.command.Is(Blocking)
		c.out.Null()
		return
	}
	// The push comes first, so that a rotated list is never empty and keeps its expiry.
	element := c.elementAt(list, from.start(list, 1))
	c.chargeLookup(len(element))
	to.add(c, destination, compact.BytesOf(element))
	from.take(c, source, find[collection.List](c, source), 1)
}

// listIndex reads a position, and reports whether the list has it.
func (c *call) listIndex(arg []byte, list *collection.List) (int, bool) {
	if list.Len() == 0 {
		return 0, false // for a missing key, the argument is not even checked
	}
	i := position(c.integer(arg), list.Len())
	return int(i), 0 <= i && i < int64(list.Len())
}

func lindex(c *call) {
	list := find[collection.List](c, c.args[1])
	i, ok := c.listIndex(c.args[2], list)
	if !ok {
		c.out.Null()
		return
	}
	element, _ := list.At(i)
	c.out.Text(element)
}

// choose returns the event or the command for this end of a list.
func (s side) choose(atLeft, atRight string) string {
	if s == left {
		return atLeft
	}
	return atRight
}

func lset(c *call) {
	list := collection.Edit(find[collection.List](c, c.args[1]), c.env.Undo)
	c.require(list.Len() > 0, NoSuchKey)
	i, ok := c.listIndex(c.args[2], list)
	c.require(ok, badIndex)
	c.chargeUpdate(len(c.args[3]))
	list.Set(i, c.args[3])
	c.update(c.args[1], list, "lset")
	c.out.OK()
}

// listRange reads "key start stop".
func (c *call) listRange() (list *collection.List, from, to int) {
	start, stop := c.integer(c.args[2]), c.integer(c.args[3])
	list = find[collection.List](c, c.args[1])
	from, to = span(start, stop, list.Len())
	return list, from, to
}

func lrange(c *call) {
	list, from, to := c.listRange()
	c.out.Array(to - from)
	for element := range list.Elements(from) {
		if from == to {
			break
		}
		c.replyElement(element)
		from++
	}
}

func ltrim(c *call) {
	list, from, to := c.listRange()
	c.charge(2 * updateSteps)
	if list.Len() > 0 {
		list = collection.Edit(list, c.env.Undo)
		list.RemoveRange(to, list.Len())
		list.RemoveRange(0, from)
		c.update(c.args[1], list, "ltrim") // a change for WATCH even if nothing is removed
	}
	c.out.OK()
}

// search yields the positions at which an element occurs. It examines at most limit elements, starting at this side.
func (s side) search(c *call, list *collection.List, wanted []byte, limit int) iter.Seq[int] {
	return func(yield func(int) bool) {
		seen := 0
		for i, element := range s.walk(list) {
			c.charge(1 + min(len(element), len(wanted))/bytesPerStep)
			if seen++; (element == string(wanted) && !yield(i)) || seen == limit {
				return
			}
		}
	}
}

func linsert(c *call) {
	after := c.either(c.args[2], "before", "after")
	list := find[collection.List](c, c.args[1])
	if list.Len() == 0 {
		c.out.Count(0)
		return
	}
	for i := range left.search(c, list, c.args[3], list.Len()) {
		if after {
			i++
		}
		c.chargeUpdate(len(c.args[4]))
		longer := collection.Edit(list, c.env.Undo) // the search ends here
		longer.Insert(i, c.args[4])
		c.update(c.args[1], longer, "linsert")
		c.out.Count(longer.Len())
		return
	}
	c.out.Count(-1)
}

func lrem(c *call) {
	count := c.integer(c.args[2])
	list := find[collection.List](c, c.args[1])
	from, undo, removed := side(count < 0), c.env.Undo, 0
	if max(count, -count) != 1 {
		undo = nil // the search continues after a removal, so the list must not be overwritten
	}
	rest := collection.Edit(list, undo)
	for i := range from.search(c, list, c.args[3], list.Len()) {
		if from == left {
			i -= removed
		}
		c.charge(updateSteps)
		rest.RemoveRange(i, i+1)
		if removed++; int64(removed) == max(count, -count) {
			break
		}
	}
	if removed > 0 {
		c.update(c.args[1], rest, "lrem")
	}
	c.out.Count(removed)
}

func lpos(c *call) {
	rank, count, counted, limit := int64(1), 1, false, 0
	for o := options(c.args[3:]); len(o) > 0; {
		switch {
		case o.take("rank", 1):
			rank = c.integer(o.next())
			c.require(rank != 0, zeroRank)
		case o.take("count", 1):
			count, counted = c.atLeast(o.next(), 0, negativeCount), true
		case o.take("maxlen", 1):
			limit = c.atLeast(o.next(), 0, negativeMaxLen)
		default:
			c.fail(SyntaxError)
		}
	}
	if rank == math.MinInt64 && counted {
		count = 0 // Redis cannot negate this rank, and returns every match
	}
	list := find[collection.List](c, c.args[1])
	start, matches, replies := len(c.out.Buf), int64(0), 0
	for i := range side(rank < 0).search(c, list, c.args[2], cmp.Or(limit, list.Len())) {
		if matches++; matches < max(rank, -rank) {
			continue
		}
		c.charge(1)
		c.out.Count(i)
		if replies++; replies == count {
			break
		}
	}
	if counted {
		c.replyBefore(start, func() { c.out.Array(replies) })
	} else if replies == 0 {
		c.out.Null()
	}
}
