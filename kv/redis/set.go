package redis

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var setCommands = []*Command{
	{Name: "sadd", Level: level.Types, Group: "set", Arity: -3, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: sadd,
		Usage: "key member [member ...]", Summary: "Adds members to a set."},
	{Name: "srem", Level: level.Types, Group: "set", Arity: -3, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Deletes, run: deleteNames[collection.Set],
		Usage: "key member [member ...]", Summary: "Removes members from a set."},
	{Name: "smove", Level: level.Types, Group: "set", Arity: 4, Flags: Write | Fast | Short,
		Keys: twoKeys, Access: Reads | Deletes, OtherAccess: Inserts, run: smove, remote: remoteSmove,
		Usage: "source destination member", Summary: "Moves a member to another set."},
	{Name: "scard", Level: level.Types, Group: "set", Arity: 2, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: cardinality[collection.Set],
		Usage: "key", Summary: "Counts the members of a set."},
	{Name: "sismember", Level: level.Types, Group: "set", Arity: 3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: hasNames[collection.Set],
		Usage: "key member", Summary: "Checks whether a set has a member."},
	{Name: "smismember", Level: level.Types, Group: "set", Arity: -3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: smismember,
		Usage: "key member [member ...]", Summary: "Checks which of several members are in a set."},
	{Name: "smembers", Level: level.Types, Group: "set", Arity: 2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: smembers,
		Usage: "key", Summary: "Returns a whole set."},
	{Name: "spop", Level: level.Types, Group: "set", Arity: -2, Flags: Write | Fast | Counted,
		Keys: oneKey, Access: Reads | Deletes, run: spop,
		Usage: "key [count]", Summary: "Pops random members from a set."},
	{Name: "srandmember", Level: level.Types, Group: "set", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: randomElements[collection.Set]("", nil),
		Usage: "key [count]", Summary: "Returns random members of a set."},
	{Name: "sscan", Level: level.Types, Group: "set", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: scanElements[collection.Set](nil),
		Usage: "key cursor [MATCH pattern] [COUNT count]", Summary: "Iterates over a set."},
	{Name: "sinter", Level: level.Types, Group: "set", Arity: -2, Flags: ReadOnly,
		Keys: allKeys, Access: Reads, run: setOperator(inAll).reply,
		Usage: "key [key ...]", Summary: "Returns the intersection of sets."},
	{Name: "sinterstore", Level: level.Types, Group: "set", Arity: -3, Flags: Write | DenyOOM,
		Keys: allKeys, Access: ReplacesKey, OtherAccess: Reads, run: setOperator(inAll).store,
		Usage: "destination key [key ...]", Summary: "Stores the intersection of sets."},
	{Name: "sintercard", Level: level.Types, Group: "set", Arity: -3, Flags: ReadOnly,
		Keys: KeySpec{CountAt: 1}, Access: Reads, run: sintercard,
		Usage: "numkeys key [key ...] [LIMIT limit]", Summary: "Counts the members in the intersection of sets."},
	{Name: "sunion", Level: level.Types, Group: "set", Arity: -2, Flags: ReadOnly,
		Keys: allKeys, Access: Reads, run: setOperator(inAny).reply,
		Usage: "key [key ...]", Summary: "Returns the union of sets."},
	{Name: "sunionstore", Level: level.Types, Group: "set", Arity: -3, Flags: Write | DenyOOM,
		Keys: allKeys, Access: ReplacesKey, OtherAccess: Reads, run: setOperator(inAny).store,
		Usage: "destination key [key ...]", Summary: "Stores the union of sets."},
	{Name: "sdiff", Level: level.Types, Group: "set", Arity: -2, Flags: ReadOnly,
		Keys: allKeys, Access: Reads, run: setOperator(inFirstOnly).reply,
		Usage: "key [key ...]", Summary: "Returns the members of the first set that are in none of the others."},
	{Name: "sdiffstore", Level: level.Types, Group: "set", Arity: -3, Flags: Write | DenyOOM,
		Keys: allKeys, Access: ReplacesKey, OtherAccess: Reads, run: setOperator(inFirstOnly).store,
		Usage: "destination key [key ...]", Summary: "Stores the members of the first set that are in none of the others."},
}

// addMembers adds to the set at key, and counts the new members.
func (c *call) addMembers(key []byte, members ...[]byte) (added int) {
	set := collection.Edit(find[collection.Set](c, key), c.env.Undo)
	for _, member := range members {
		c.chargeUpdate(len(member))
		if set.Add(member) {
			added++
		}
	}
	if added > 0 {
		c.update(key, set, "sadd")
	}
	return added
}

func sadd(c *call) { c.out.Count(c.addMembers(c.args[1], c.args[2:]...)) }

func smove(c *call) {
	source, destination, member := c.args[1], c.args[2], c.args[3]
	set := find[collection.Set](c, source)
	if set.Len() > 0 {
		find[collection.Set](c, destination) // a destination of the wrong type is an error even if nothing moves
	}
	c.chargeUpdate(len(member))
	found := set.Has(member)
	if found && !bytes.Equal(source, destination) {
		set = collection.Edit(set, c.env.Undo)
		set.Delete(member)
		c.update(source, set, "srem")
		c.addMembers(destination, member)
	}
	c.out.Boolean(found)
}

func smismember(c *call) {
	c.out.Array(len(c.args) - 2)
	hasNames[collection.Set](c)
}

func smembers(c *call) {
	set := find[collection.Set](c, c.args[1])
	c.out.Set(set.Len())
	for member := range c.names(set) {
		c.replyElement(member)
	}
}

func spop(c *call) {
	c.require(len(c.args) <= 3, SyntaxError)
	key, count, counted := c.args[1], 1, len(c.args) == 3
	if counted {
		count = c.atLeast(c.args[2], 0, notPositive)
	}
	set := collection.Edit(find[collection.Set](c, key), c.env.Undo)
	switch {
	case counted && count >= set.Len():
		smembers(c)
		if set.Len() > 0 {
			c.update(key, new(collection.Set), "spop")
		}
		return
	case set.Len() == 0:
		c.out.Null()
		return
	case counted:
		c.out.Set(count)
	}
	c.chargeEach(count, c.scaled(updateSteps))
	for range count {
		c.env.pace(updateSteps)
		i := c.random(set.Len())
		member, _ := set.At(i)
		c.replyElement(member)
		set.RemoveRange(i, i+1)
	}
	if count > 0 {
		c.update(key, set, "spop")
	}
}

// A setOperator yields the members of an intersection, a union or a difference, each once.
type setOperator func(c *call, sets []*collection.Set) iter.Seq[string]

func (operator setOperator) reply(c *call) {
	start, n := len(c.out.Buf), 0
	for member := range c.inSetOrder(operator(c, c.findSets(c.args[1:]))) {
		c.replyElement(member)
		n++
	}
	c.replyBefore(start, func() { c.out.Set(n) })
}

func (operator setOperator) store(c *call) {
	result := c.pacer().CollectSet(func(yield func(string) bool) {
		for member := range operator(c, c.findSets(c.args[2:])) {
			c.charge(collectSteps(len(member)))
			c.reserve(elementBytes + len(member))
			if !yield(member) {
				return
			}
		}
	})
	c.replace(c.args[1], result, c.command.Name)
	c.out.Count(result.Len())
}

func sintercard(c *call) {
	keys, limit := c.atLeast(c.args[1], 1, noKeys), 0
	c.require(keys <= len(c.args)-2, tooFewKeys)
	for o := options(c.args[2+keys:]); len(o) > 0; {
		c.require(o.take("limit", 1), SyntaxError)
		limit = c.atLeast(o.next(), 0, negativeLimit)
	}
	n := 0
	for range inAll(c, c.findSets(c.args[2:2+keys])) {
		if n++; n == limit {
			break
		}
	}
	c.out.Count(n)
}

func (c *call) findSets(keys [][]byte) []*collection.Set {
	sets := make([]*collection.Set, len(keys))
	for i, key := range keys {
		sets[i] = find[collection.Set](c, key)
	}
	return sets
}

func inAll(c *call, sets []*collection.Set) iter.Seq[string] {
	slices.SortStableFunc(sets, func(a, b *collection.Set) int { return cmp.Compare(a.Len(), b.Len()) })
	return c.filterSet(sets[0], sets[1:], true)
}

func inFirstOnly(c *call, sets []*collection.Set) iter.Seq[string] {
	return c.filterSet(sets[0], sets[1:], false)
}

// filterSet yields the members of a set that are in all others if shared is true, and otherwise those that are in none.
func (c *call) filterSet(set *collection.Set, others []*collection.Set, shared bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		var name []byte
		rulesOut := func(other *collection.Set) bool {
			// All sets are ordered by hash, so consecutive lookups in a set of similar size hit the CPU caches.
			steps := lookupSteps
			if other.Len()/8 > set.Len() {
				steps = c.scaled(steps)
			}
			c.charge(steps + len(name)/bytesPerStep)
			return other.Has(name) != shared
		}
		for member := range set.Elements(0) {
			c.charge(1 + len(member)/bytesPerStep)
			name = append(name[:0], member...)
			if !slices.ContainsFunc(others, rulesOut) && !yield(member) {
				return
			}
		}
	}
}

func inAny(c *call, sets []*collection.Set) iter.Seq[string] {
	return func(yield func(string) bool) {
		seen := map[string]bool{}
		for _, set := range sets {
			for member := range set.Elements(0) {
				c.charge(lookupSteps + len(member)/bytesPerStep)
				if seen[member] {
					continue
				}
				c.reserve(elementBytes / 2)
				if !yield(member) {
					return
				}
				seen[member] = true
			}
		}
	}
}
