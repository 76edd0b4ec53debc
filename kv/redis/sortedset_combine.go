package redis

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/raft/field"
)

var sortedSetCombineCommands = []*Command{
	{Name: "zunion", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly,
		Keys: KeySpec{CountAt: 1}, Access: Reads, run: union.reply,
		Usage:   "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
		Summary: "Returns the union of sorted sets."},
	{Name: "zinter", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly,
		Keys: KeySpec{CountAt: 1}, Access: Reads, run: intersection.reply,
		Usage:   "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>] [WITHSCORES]",
		Summary: "Returns the intersection of sorted sets."},
	{Name: "zdiff", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly,
		Keys: KeySpec{CountAt: 1}, Access: Reads, run: difference.reply,
		Usage: "numkeys key [key ...] [WITHSCORES]", Summary: "Returns the members of the first sorted set that are in none of the others."},
	{Name: "zunionstore", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: Write | DenyOOM,
		Keys: destinationAndCounted, Access: ReplacesKey, OtherAccess: Reads, run: union.store,
		Usage:   "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
		Summary: "Writes the result of ZUNION to a key."},
	{Name: "zinterstore", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: Write | DenyOOM,
		Keys: destinationAndCounted, Access: ReplacesKey, OtherAccess: Reads, run: intersection.store,
		Usage:   "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]",
		Summary: "Writes the result of ZINTER to a key."},
	{Name: "zdiffstore", Level: level.Types, Group: "sorted-set", Arity: -4, Flags: Write | DenyOOM,
		Keys: destinationAndCounted, Access: ReplacesKey, OtherAccess: Reads, run: difference.store,
		Usage: "destination numkeys key [key ...]", Summary: "Writes the result of ZDIFF to a key."},
	{Name: "zintercard", Level: level.Types, Group: "sorted-set", Arity: -3, Flags: ReadOnly,
		Keys: KeySpec{CountAt: 1}, Access: Reads, run: zintercard,
		Usage: "numkeys key [key ...] [LIMIT limit]", Summary: "Counts the members in the intersection of sorted sets."},
}

var destinationAndCounted = KeySpec{First: 1, Last: 1, Step: 1, CountAt: 2}

// An operator combines sorted sets.
type operator uint8

const (
	union operator = iota
	intersection
	intersectionSize
	difference
)

func (op operator) reply(c *call) {
	q := op.parse(c)
	var members []scored
	for m := range q.members {
		c.chargeLookup(len(m.member)) // pays for sorting this member
		c.reserve(elementBytes / 2)
		members = field.Push(members, m, c.env.Pace)
	}
	slices.SortFunc(members, func(a, b scored) int {
		c.env.pace(1)
		if a.score != b.score {
			return cmp.Compare(a.score, b.score)
		}
		return strings.Compare(a.member, b.member)
	})
	c.replyMembers(len(members), slices.Values(members), q.withScores)
}

func (op operator) store(c *call) { c.storeMembers(op.parse(c).members) }

func zintercard(c *call) {
	q, n := intersectionSize.parse(c), 0
	for range q.members {
		if n++; n == q.limit {
			break
		}
	}
	c.out.Count(n)
}

// A combination is an operator with its arguments.
type combination struct {
	call       *call
	operator   operator
	operands   []operand
	aggregate  func(a, b float64) float64
	withScores bool
	limit      int
}

func (op operator) parse(c *call) *combination {
	o := options(c.args[c.command.Keys.CountAt:])
	n := c.integer(o.next())
	if n <= 0 {
		c.failWith(noInputKeys, c.command.Name)
	}
	c.require(n <= int64(len(o)), SyntaxError)
	q := &combination{call: c, operator: op, aggregate: addScores}
	for range n {
		q.operands = append(q.operands, c.findOperand(o.next()))
	}
	for weighs := op == union || op == intersection; len(o) > 0; {
		switch {
		case weighs && o.take("weights", len(q.operands)):
			for i := range q.operands {
				q.operands[i].weight = c.float(o.next(), badWeight)
			}
		case weighs && o.take("aggregate", 1):
			q.aggregate = c.aggregate(o.next())
		case op != intersectionSize && c.command.Is(ReadOnly) && o.take("withscores", 0):
			q.withScores = true
		case op == intersectionSize && o.take("limit", 1):
			q.limit = c.atLeast(o.next(), 0, negativeLimit)
		default:
			c.fail(SyntaxError)
		}
	}
	if op != difference { // the order matters for a union too, because it affects the rounding of sums
		slices.SortStableFunc(q.operands, func(a, b operand) int { return cmp.Compare(a.Len(), b.Len()) })
	}
	return q
}

// aggregate parses SUM, MIN or MAX. Unlike Go's min and max, Redis keeps the first score if the second is NaN or a zero
// of the other sign.
func (c *call) aggregate(arg []byte) func(a, b float64) float64 {
	if EqualFold(arg, "sum") {
		return addScores
	}
	highest := c.either(arg, "min", "max")
	return func(a, b float64) float64 {
		if (highest && b > a) || (!highest && b < a) {
			return b
		}
		return a
	}
}

func addScores(a, b float64) float64 { return zeroIfNaN(a + b) }

func zeroIfNaN(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

// members yields each member of the result once, unsorted.
func (q *combination) members(yield func(scored) bool) {
	if q.operator == union {
		slices.Values(q.unite())(yield)
		return
	}
	var name []byte
candidates:
	for m := range q.operands[0].members {
		q.call.charge(1 + len(m.member)/bytesPerStep)
		name = append(name[:0], m.member...)
		for _, other := range q.operands[1:] {
			q.call.chargeLookup(len(name))
			score, found := other.score(name)
			if found == (q.operator == difference) {
				continue candidates
			}
			if found {
				m.score = q.aggregate(m.score, score)
			}
		}
		if !yield(m) {
			return
		}
	}
}

func (q *combination) unite() (all []scored) {
	positions := map[string]int{}
	for _, o := range q.operands {
		for m := range o.members {
			q.call.chargeLookup(len(m.member))
			if i, found := positions[m.member]; found {
				all[i].score = q.aggregate(all[i].score, m.score)
			} else {
				q.call.reserve(elementBytes)
				positions[m.member], all = len(all), field.Push(all, m, q.call.env.Pace)
			}
		}
	}
	return all
}

// An operand is a sorted set, or a set whose scores are 1, with a factor for its scores. Products are converted
// to float64 so that no compiler fuses them with a sum.
type operand struct {
	collection.Collection
	weight float64
}

func (c *call) findOperand(key []byte) operand {
	if _, isSet := c.keys.Lookup(key).Collection.(*collection.Set); isSet {
		return operand{find[collection.Set](c, key), 1}
	}
	return operand{find[collection.SortedSet](c, key), 1}
}

func (o operand) members(yield func(scored) bool) {
	for member, value := range o.Elements(0) {
		score := o.weight
		if value != "" {
			score = zeroIfNaN(float64(o.weight * collection.Score(value)))
		}
		if !yield(scored{member, score}) {
			return
		}
	}
}

// score returns a member's weighted score. For zero times infinity it returns NaN, whereas the method members yields
// zero. Redis does the same.
func (o operand) score(member []byte) (score float64, found bool) {
	if set, isSet := o.Collection.(*collection.Set); isSet {
		return o.weight, set.Has(member)
	}
	score, found = o.Collection.(*collection.SortedSet).Score(member)
	return float64(o.weight * score), found
}
