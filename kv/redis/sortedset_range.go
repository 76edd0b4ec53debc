package redis

import (
	"bytes"
	"iter"
	"sort"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var sortedSetRangeCommands = []*Command{
	{Name: "zrange", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{}.reply,
		Usage:   "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
		Summary: "Lists a range of a sorted set."},
	{Name: "zrangestore", Level: level.Types, Group: "sorted-set", Arity: -5, Flags: Write | DenyOOM,
		Keys: twoKeys, Access: ReplacesKey, OtherAccess: Reads, run: zrangestore,
		Usage:   "destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
		Summary: "Copies a range of a sorted set to a key."},
	{Name: "zrevrange", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{by: byRank, direction: descending}.reply,
		Usage: "key start stop [WITHSCORES]", Summary: "Lists the members between two ranks, the highest first."},
	{Name: "zrangebyscore", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{by: byScore}.reply,
		Usage: "key min max [WITHSCORES] [LIMIT offset count]", Summary: "Lists the members between two scores."},
	{Name: "zrevrangebyscore", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{by: byScore, direction: descending}.reply,
		Usage:   "key max min [WITHSCORES] [LIMIT offset count]",
		Summary: "Lists the members between two scores, the highest first."},
	{Name: "zrangebylex", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{by: byLex}.reply,
		Usage: "key min max [LIMIT offset count]", Summary: "Lists the members in a lexicographic range."},
	{Name: "zrevrangebylex", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: rangeQuery{by: byLex, direction: descending}.reply,
		Usage: "key max min [LIMIT offset count]", Summary: "Lists the members in a lexicographic range, in reverse order."},
	{Name: "zcount", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: byScore.count,
		Usage: "key min max", Summary: "Counts the members between two scores."},
	{Name: "zlexcount", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: byLex.count,
		Usage: "key min max", Summary: "Counts the members in a lexicographic range."},
	{Name: "zremrangebyrank", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: Write,
		Keys: oneKey, Access: Deletes, run: byRank.remove,
		Usage: "key start stop", Summary: "Removes the members between two ranks."},
	{Name: "zremrangebyscore", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: Write,
		Keys: oneKey, Access: Deletes, run: byScore.remove,
		Usage: "key min max", Summary: "Removes the members between two scores."},
	{Name: "zremrangebylex", Level: level.Types, Group: "sorted-set", Arity: 4, Flags: Write,
		Keys: oneKey, Access: Deletes, run: byLex.remove,
		Usage: "key min max", Summary: "Removes the members in a lexicographic range."},
}

// A scored is a member with its score.
type scored struct {
	member string
	score  float64
}

func (c *call) replyScored(m scored) {
	c.replyElement(m.member)
	c.replyScore(m.score)
}

// replyMembers replies with n members.
func (c *call) replyMembers(n int, members iter.Seq[scored], withScores bool) {
	if withScores {
		c.out.Pairs(n)
		for m := range members {
			c.out.Pair()
			c.replyScored(m)
		}
		return
	}
	c.out.Array(n)
	for m := range members {
		c.replyElement(m.member)
	}
}

func (c *call) newSortedSet(parts ...iter.Seq[scored]) *collection.SortedSet {
	return c.pacer().CollectSortedSet(func(yield func(string, float64) bool) {
		for _, members := range parts {
			for m := range members {
				c.charge(2 * collectSteps(len(m.member)))
				if !yield(m.member, m.score) {
					return
				}
			}
		}
	})
}

// storeMembers stores the members at the command's first key, and replies with their number.
func (c *call) storeMembers(members iter.Seq[scored]) {
	z := c.newSortedSet(func(yield func(scored) bool) {
		for m := range members {
			c.reserve(2 * (elementBytes + len(m.member)))
			if !yield(m) {
				return
			}
		}
	})
	c.replace(c.args[1], z, c.command.Name)
	c.out.Count(z.Len())
}

// A window is the members of a sorted set at the ranks [from, to), read in a direction.
type window struct {
	set       *collection.SortedSet
	from, to  int
	direction direction
}

func (w window) len() int { return w.to - w.from }

// slice returns the part [from, to) of w, counted in its direction.
func (w window) slice(from, to int) window {
	if w.direction == descending {
		return window{w.set, w.to - to, w.to - from, descending}
	}
	return window{w.set, w.from + from, w.from + to, ascending}
}

func (w window) members(yield func(scored) bool) {
	n := w.len()
	visit := func(member, value string) bool {
		n--
		return n >= 0 && yield(scored{member, collection.Score(value)})
	}
	if w.direction == descending { // these direct calls allocate nothing
		w.set.Backward(w.to - 1)(visit)
	} else {
		w.set.Elements(w.from)(visit)
	}
}

// removeWindow removes members from the sorted set at key in the cheapest of three ways: one by one, by a pass
// over all, or by copying those that stay. It may overwrite w.set.
func (c *call) removeWindow(key []byte, w window, event string) {
	if w.len() == 0 {
		return
	}
	n := w.set.Len()
	memberBytes := w.set.Bytes() / 2 / n // an average; Bytes counts each member twice
	oneByOne, pass := w.len()*(c.scaled(updateSteps)+2*memberBytes/bytesPerStep), n*filterSteps+n*memberBytes/bytesPerStep
	switch copying := (n - w.len()) * 2 * collectSteps(memberBytes); {
	case copying < min(oneByOne, pass):
		below, above := window{w.set, 0, w.from, ascending}, window{w.set, w.to, n, ascending}
		c.update(key, c.newSortedSet(below.members, above.members), event)
	case pass < oneByOne:
		c.charge(pass)
		c.update(key, c.pacer().Without(w.set, w.from, w.to), event)
	default:
		for m := range w.members {
			c.chargeUpdate(len(m.member))
		}
		const atOnce = 1024
		rest := collection.Edit(w.set, c.env.Undo)
		for to := w.to; to > w.from; to -= atOnce {
			from := max(w.from, to-atOnce)
			rest.RemoveRange(from, to)
			c.env.pace((to - from) * updateSteps)
		}
		c.update(key, rest, event)
	}
}

// A rangeKind says whether a range is given by rank, by score or by name.
type rangeKind uint8

const (
	byOption rangeKind = iota // the command's options select the kind and the direction
	byRank
	byScore
	byLex // well defined only where all scores are equal
)

func (by rangeKind) count(c *call) { c.out.Count(c.findWindow(c.args[1:], by, ascending).len()) }

func (by rangeKind) remove(c *call) {
	w := c.findWindow(c.args[1:], by, ascending)
	c.removeWindow(c.args[1], w, c.command.Name)
	c.out.Count(w.len())
}

// findWindow returns the members that the arguments "key start stop" name.
func (c *call) findWindow(args [][]byte, by rangeKind, d direction) window {
	if by == byRank {
		start, stop := c.integer(args[1]), c.integer(args[2])
		z := find[collection.SortedSet](c, args[0])
		return window{z, 0, z.Len(), d}.slice(span(start, stop, z.Len()))
	}
	low, high, parse := args[1], args[2], c.scoreBound
	if d == descending {
		low, high = high, low
	}
	if by == byLex {
		parse = c.lexBound
	}
	lower, upper := parse(low, false), parse(high, true)
	z := find[collection.SortedSet](c, args[0])
	from := lower(z)
	return window{z, from, max(from, upper(z)), d}
}

// A bound is an end of a range, which lies between members. It returns the rank of the first member above it.
type bound func(z *collection.SortedSet) int

// scoreBound reads a score, which "(" excludes.
func (c *call) scoreBound(arg []byte, upper bool) bound {
	arg, excluded := bytes.CutPrefix(arg, []byte("("))
	end := c.lenientFloat(arg, badScoreBound)
	return func(z *collection.SortedSet) int {
		if excluded == upper {
			return c.chargeSearch(z, z.CountBelow(end))
		}
		return c.chargeSearch(z, z.CountUpTo(end))
	}
}

// chargeSearch charges for finding a rank, and returns that rank. Below [level.Pacing], it charges for each rank that a
// bisection of z would probe.
func (c *call) chargeSearch(z *collection.SortedSet, rank int) int {
	if c.env.Level >= level.Pacing {
		c.chargeLookup(0)
		return rank
	}
	return sort.Search(z.Len(), func(probe int) bool {
		c.charge(lookupSteps)
		return probe >= rank
	})
}

// lexBound reads "-", "+", or a name that "[" includes or "(" excludes.
func (c *call) lexBound(arg []byte, upper bool) bound {
	if sign, _, _ := bytes.Cut(arg, []byte{0}); string(sign) == "-" || string(sign) == "+" {
		return func(z *collection.SortedSet) int {
			if sign[0] == '-' {
				return c.chargeSearch(z, 0)
			}
			return c.chargeSearch(z, z.Len())
		}
	}
	c.require(len(arg) > 0 && (arg[0] == '[' || arg[0] == '('), badLexBound)
	end, excluded := arg[1:], arg[0] == '('
	return func(z *collection.SortedSet) int {
		return z.Search(func(member string, _ float64) bool {
			c.charge(c.revised(c.scaled(lookupSteps), 2*filterSteps) + min(len(member), len(end))/bytesPerStep)
			return member > string(end) || (member == string(end) && excluded == upper)
		})
	}
}

// A rangeQuery holds the options that are implied by the name of a command such as ZREVRANGEBYLEX.
type rangeQuery struct {
	by        rangeKind
	direction direction
}

func (q rangeQuery) reply(c *call) {
	w, withScores := q.find(c, c.args[1:])
	c.replyMembers(w.len(), w.members, withScores)
}

func zrangestore(c *call) {
	w, _ := rangeQuery{}.find(c, c.args[2:])
	c.storeMembers(w.members)
}

// find returns the members that the arguments "key start stop [option ...]" name.
func (q rangeQuery) find(c *call, args [][]byte) (w window, withScores bool) {
	by, d := q.by, q.direction
	offset, count := int64(0), int64(-1)
	for o := options(args[3:]); len(o) > 0; {
		switch {
		case c.command.Is(ReadOnly) && o.take("withscores", 0):
			withScores = true
		case o.take("limit", 2):
			offset, count = c.integer(o.next()), c.integer(o.next())
		case q.by == byOption && d == ascending && o.take("rev", 0):
			d = descending
		case by == byOption && o.take("byscore", 0):
			by = byScore
		case by == byOption && o.take("bylex", 0):
			by = byLex
		default:
			c.fail(SyntaxError)
		}
	}
	if by == byOption || by == byRank {
		c.require(count == -1, limitWithRanks)
		return c.findWindow(args, byRank, d), withScores
	}
	c.require(by != byLex || !withScores, scoresWithLex)
	w = c.findWindow(args, by, d)
	n := int64(w.len())
	if offset < 0 || offset > n {
		offset = n
	}
	if count < 0 || count > n-offset {
		count = n - offset
	}
	return w.slice(int(offset), int(offset+count)), withScores
}
