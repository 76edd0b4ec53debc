package redis

import (
	"iter"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/reply"
)

var sortedSetCommands = []*Command{
	{Name: "zadd", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: zadd,
		Usage:   "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
		Summary: "Sets scores in a sorted set, and counts the new members."},
	{Name: "zincrby", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Reads | Updates, run: zadd,
		Usage: "key increment member", Summary: "Adds a float to a score."},
	{Name: "zrem", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Deletes, run: deleteNames[collection.SortedSet],
		Usage: "key member [member ...]", Summary: "Removes members from a sorted set."},
	{Name: "zcard", Level: level.Types, Group: "sorted-set", Arity: 2, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: cardinality[collection.SortedSet],
		Usage: "key", Summary: "Counts the members of a sorted set."},
	{Name: "zscore", Level: level.Types, Group: "sorted-set", Arity: 3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: zscore,
		Usage: "key member", Summary: "Returns the score of a member."},
	{Name: "zmscore", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: zmscore,
		Usage: "key member [member ...]", Summary: "Returns the scores of several members."},
	{Name: "zrank", Level: level.Types, optionLevel: level.Application, Group: "sorted-set", Arity: -3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: ascending.rank,
		Usage: "key member [WITHSCORE]", Summary: "Returns a member's rank, counting from the lowest score."},
	{Name: "zrevrank", Level: level.Types, optionLevel: level.Application, Group: "sorted-set", Arity: -3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: descending.rank,
		Usage: "key member [WITHSCORE]", Summary: "Returns a member's rank, counting from the highest score."},
	{Name: "zpopmin", Level: level.Types, Group: "sorted-set", Arity: -2, Flags: Write | Fast | Counted,
		Keys: oneKey, Access: Reads | Deletes, run: ascending.pop,
		Usage: "key [count]", Summary: "Pops the lowest-scoring members of a sorted set."},
	{Name: "zpopmax", Level: level.Types, Group: "sorted-set", Arity: -2, Flags: Write | Fast | Counted,
		Keys: oneKey, Access: Reads | Deletes, run: descending.pop,
		Usage: "key [count]", Summary: "Pops the highest-scoring members of a sorted set."},
	{Name: "bzpopmin", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: Write | NoScript | Fast | Blocking,
		Keys: keysBeforeTimeout, Access: Reads | Deletes,
		run: ascending.blockingPop, wait: waitForAny(collection.SortedSetType), remote: remotePop,
		Usage:   "key [key ...] timeout",
		Summary: "Pops the lowest-scoring member of the first non-empty sorted set, or blocks until there is one."},
	{Name: "bzpopmax", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: Write | NoScript | Fast | Blocking,
		Keys: keysBeforeTimeout, Access: Reads | Deletes,
		run: descending.blockingPop, wait: waitForAny(collection.SortedSetType), remote: remotePop,
		Usage:   "key [key ...] timeout",
		Summary: "Pops the highest-scoring member of the first non-empty sorted set, or blocks until there is one."},
	{Name: "zmpop", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: Write,
		Keys: KeySpec{CountAt: 1}, Access: Reads | Deletes, run: zmpop, remote: remoteMultiPop(parseZmpop),
		Usage:   "numkeys key [key ...] <MIN | MAX> [COUNT count]",
		Summary: "Pops members from the first non-empty sorted set."},
	{Name: "bzmpop", Level: level.Types, Group: "sorted-set", Arity: -5, Flags: Write | Blocking,
		Keys: KeySpec{CountAt: 2}, Access: Reads | Deletes,
		run: zmpop, wait: func(c *call) Wait { return parseZmpop(c).Wait }, remote: remoteMultiPop(parseZmpop),
		Usage:   "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
		Summary: "Pops members from the first non-empty sorted set, or blocks until there is one."},
	{Name: "zrandmember", Level: level.Types, Group: "sorted-set", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: randomElements[collection.SortedSet]("withscores", writeScore),
		Usage: "key [count [WITHSCORES]]", Summary: "Returns random members of a sorted set."},
	{Name: "zscan", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: scanElements[collection.SortedSet](writeScoreAsText),
		Usage: "key cursor [MATCH pattern] [COUNT count]", Summary: "Iterates over a sorted set."},
}

// scoreSteps is the cost of writing a score in decimal.
const scoreSteps = 4

func (c *call) replyScore(score float64) {
	c.charge(scoreSteps)
	c.out.Double(score)
}

func writeScore(c *call, value string) { c.replyScore(collection.Score(value)) }

// writeScoreAsText writes a score for ZSCAN. Like Redis for small sorted sets, it writes integers without an exponent.
func writeScoreAsText(c *call, value string) {
	c.charge(scoreSteps)
	score := collection.Score(value)
	c.out.fold(math.Float64bits(score))
	if score == math.Trunc(score) && math.Abs(score) <= 1<<62 {
		c.out.Label(strconv.FormatInt(int64(score), 10))
	} else {
		c.out.Label(reply.FormatDouble(score))
	}
}

// findScore is like [collection.SortedSet.Score], and fills l for setScore.
func findScore(z *collection.SortedSet, member []byte, l *collection.Lookup) (score float64, found bool) {
	z.Find(member, l)
	if l.Found {
		score = collection.Score(l.Value)
	}
	return score, l.Found
}

// setScore charges twice, because a large sorted set holds a member by name and by score.
func (c *call) setScore(z *collection.SortedSet, l *collection.Lookup, member []byte, score float64) {
	c.chargeUpdate(len(member))
	c.chargeUpdate(len(member))
	z.SetFound(l, member, score)
}

// zaddArgs are the arguments of ZADD, or of ZINCRBY, which Redis reads as ZADD INCR.
type zaddArgs struct {
	nx, xx, gt, lt, ch, incr bool

	pairs [][]byte // alternating scores and members
}

func parseZadd(c *call) zaddArgs {
	a := zaddArgs{incr: c.command.Name == "zincrby"}
	for o := options(c.args[2:]); len(o) > 0; {
		switch {
		case o.take("nx", 0):
			a.nx = true
		case o.take("xx", 0):
			a.xx = true
		case o.take("gt", 0):
			a.gt = true
		case o.take("lt", 0):
			a.lt = true
		case o.take("ch", 0):
			a.ch = true
		case o.take("incr", 0):
			a.incr = true
		default:
			a.pairs, o = o, nil
		}
	}
	switch {
	case len(a.pairs) == 0 || len(a.pairs)%2 != 0:
		c.fail(SyntaxError)
	case a.nx && a.xx:
		c.fail(zaddNXConflict)
	case (a.gt && a.lt) || (a.nx && (a.gt || a.lt)):
		c.fail(zaddGTConflict)
	case a.incr && len(a.pairs) > 2:
		c.fail(incrWithSeveralPairs)
	}
	return a
}

func zadd(c *call) {
	a := parseZadd(c)
	scores := make([]float64, len(a.pairs)/2)
	for i := range scores {
		c.env.pace(scoreSteps)
		scores[i] = c.float(a.pairs[2*i], NotAFloat)
	}
	before := find[collection.SortedSet](c, c.args[1])
	z, allowed, changed := collection.Edit(before, c.env.Undo), false, 0
	for i := range scores {
		member := a.pairs[2*i+1]
		c.chargeLookup(len(member))
		var l collection.Lookup
		old, found := findScore(z, member, &l)
		if (a.nx && found) || (a.xx && !found) {
			continue
		}
		if a.incr && found {
			scores[i] += old
			c.require(!math.IsNaN(scores[i]), scoreNotANumber)
		}
		allowed = !(found && ((a.gt && scores[i] <= old) || (a.lt && scores[i] >= old)))
		if allowed && (!found || scores[i] != old) {
			c.setScore(z, &l, member, scores[i])
			changed++
		}
	}
	if changed > 0 {
		event := "zadd"
		if a.incr {
			event = "zincr"
		}
		c.update(c.args[1], z, event)
	}
	switch {
	case a.incr && allowed:
		c.replyScore(scores[0])
	case a.incr:
		c.out.Null()
	case a.ch:
		c.out.Count(changed)
	default:
		c.out.Count(z.Len() - before.Len())
	}
}

func zscore(c *call) {
	z := find[collection.SortedSet](c, c.args[1])
	for _, member := range c.args[2:] {
		c.chargeLookup(len(member))
		if score, found := z.Score(member); found {
			c.replyScore(score)
		} else {
			c.out.Null()
		}
	}
}

func zmscore(c *call) {
	c.out.Array(len(c.args) - 2)
	zscore(c)
}

// A direction says from which end a command counts the members of a sorted set.
type direction bool

const (
	ascending  direction = false
	descending direction = true
)

func (d direction) rank(c *call) {
	c.requireArity(len(c.args) <= 4)
	withScore := len(c.args) == 4
	c.require(!withScore || EqualFold(c.args[3], "withscore"), SyntaxError)
	z := find[collection.SortedSet](c, c.args[1])
	c.chargeLookup(len(c.args[2]))
	rank, found := z.Rank(c.args[2])
	if d == descending {
		rank = z.Len() - 1 - rank
	}
	switch {
	case !found && withScore:
		c.out.NullArray()
	case !found:
		c.out.Null()
	case withScore:
		score, _ := z.Score(c.args[2])
		c.out.Array(2)
		c.out.Count(rank)
		c.replyScore(score)
	default:
		c.out.Count(rank)
	}
}

// take removes up to count members from the sorted set at key, and returns them. It may overwrite z.
func (d direction) take(c *call, key []byte, z *collection.SortedSet, count int) (n int, members iter.Seq[scored]) {
	const few = 64 // up to this many members are cheaper to copy than the tree's branches
	taken := window{z, 0, z.Len(), d}.slice(0, min(count, z.Len()))
	if taken.len() <= few {
		copies := make([]scored, 0, taken.len())
		for m := range taken.members {
			copies = append(copies, m)
		}
		members = slices.Values(copies)
	} else {
		z.Freeze()
		members = taken.members
	}
	event := "zpopmax"
	if d == ascending {
		event = "zpopmin"
	}
	c.removeWindow(key, taken, event)
	return taken.len(), members
}

func (d direction) pop(c *call) {
	c.require(len(c.args) <= 3, SyntaxError)
	count, counted := 1, len(c.args) == 3
	if counted {
		count = c.atLeast(c.args[2], 0, notPositive)
	}
	n, members := d.take(c, c.args[1], find[collection.SortedSet](c, c.args[1]), count)
	if counted {
		c.replyMembers(n, members, true)
		return
	}
	c.out.Array(2 * n)
	for m := range members {
		c.replyScored(m)
	}
}

func (d direction) blockingPop(c *call) {
	popFirst(c, c.command.wait(c).Keys, func(key []byte, z *collection.SortedSet) {
		c.out.Array(3)
		c.out.Bulk(key)
		_, members := d.take(c, key, z, 1)
		for m := range members {
			c.replyScored(m)
		}
	})
}

func parseZmpop(c *call) multiPop { return c.multiPop(collection.SortedSetType, "min", "max") }

func zmpop(c *call) {
	p := parseZmpop(c)
	popFirst(c, p.Keys, func(key []byte, z *collection.SortedSet) {
		n, members := direction(p.fromBack).take(c, key, z, p.count)
		c.out.Array(2)
		c.out.Bulk(key)
		c.out.Array(n)
		for m := range members {
			c.out.Array(2)
			c.replyScored(m)
		}
	})
}
