package redis

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// This file holds the code that commands on different collection types share.

// An indexed is a pointer to any collection.
type indexed[T any] interface {
	collection.Editable[T]
	collection.Collection
	At(i int) (name, value string)
}

// A named is a pointer to a hash, a set or a sorted set.
type named[T any] interface {
	indexed[T]
	Has(name []byte) bool
	Delete(name []byte) bool
	Scan(cursor uint64, count int, visit func(name, value string)) (next uint64)
}

// A valueWriter writes the value of an element, which is a field's value or a score. Sets have no valueWriter.
type valueWriter func(c *call, value string)

// chargeEach charges n times steps, and guards against an overflow of the product.
func (c *call) chargeEach(n, steps int) {
	c.charge(int(min(int64(min(n, math.MaxInt32))*int64(steps), MaxLargeSteps+1)))
}

// chargeLookup and chargeUpdate charge for one element of the given size.
func (c *call) chargeLookup(bytes int) { c.charge(c.scaled(lookupSteps) + bytes/bytesPerStep) }
func (c *call) chargeUpdate(bytes int) { c.charge(c.scaled(updateSteps) + 2*bytes/bytesPerStep) }

// collectSteps returns the cost of adding an element of the given size to a new collection.
func collectSteps(bytes int) int { return sortSteps + 2*bytes/bytesPerStep }

// scaled returns the cost of a random access, which is higher if the command uses a collection that exceeds the CPU
// caches.
func (c *call) scaled(steps int) int {
	if c.uncached {
		return uncachedFactor * steps
	}
	return steps
}

// replyElement writes one string of an array reply, and charges for it.
func (c *call) replyElement(s string) {
	c.charge(1)
	c.out.Text(s)
}

// cardinality implements LLEN, HLEN, SCARD and ZCARD.
func cardinality[T any, P indexed[T]](c *call) { c.out.Count(P(find[T](c, c.args[1])).Len()) }

// hasNames implements HEXISTS and SISMEMBER. It replies once for each name.
func hasNames[T any, P named[T]](c *call) {
	found := P(find[T](c, c.args[1]))
	for _, name := range c.args[2:] {
		c.chargeLookup(len(name))
		c.out.Boolean(found.Has(name))
	}
}

// deleteNames implements HDEL, SREM and ZREM.
func deleteNames[T any, P named[T]](c *call) {
	old := P(find[T](c, c.args[1]))
	rest := P(collection.Edit(old, c.env.Undo))
	for _, name := range c.args[2:] {
		c.chargeUpdate(len(name))
		if rest.Delete(name) && rest.Type() == collection.SortedSetType {
			c.chargeUpdate(len(name)) // a sorted set also stores the member by score
		}
	}
	if rest.Len() < old.Len() {
		c.update(c.args[1], rest, c.command.Name)
	}
	c.out.Count(old.Len() - rest.Len())
}

// A collection within these bounds is scanned in one call whatever the COUNT, as small ones are in Redis.
const (
	wholeScanElements = 128
	wholeScanBytes    = 32 << 10
)

// wholeHashBytes is enough for the largest hash that Redis keeps in order, whose fields and values have 64 bytes.
const wholeHashBytes = 96 << 10

// scansWhole reports whether a scan ignores COUNT. Redis does that for all collections that it keeps in order.
func (c *call) scansWhole(of collection.Collection) bool {
	switch {
	case of.Len() <= wholeScanElements && of.Bytes() <= wholeScanBytes:
		return true
	case c.env.Level < level.Standalone:
		return false
	case of.Type() == collection.HashType:
		return of.Len() <= collection.MaxOrderedFields && of.Bytes() <= wholeHashBytes
	}
	return of.Type() == collection.SetType && isSmallIntegerSet(of)
}

// scanElements returns the implementation of HSCAN, SSCAN or ZSCAN.
func scanElements[T any, P named[T]](writeValue valueWriter) func(*call) {
	return func(c *call) {
		cursor, found := c.cursor(c.args[2]), P(find[T](c, c.args[1]))
		count, pattern, writeValue := 10, []byte("*"), writeValue
		for o := options(c.args[3:]); len(o) > 0 && found.Len() > 0; {
			switch {
			case o.take("count", 1):
				n := c.integer(o.next())
				c.require(n > 0, SyntaxError)
				count = int(min(n, math.MaxInt))
			case o.take("match", 1):
				pattern = o.next()
			case c.env.Level >= level.Application && o.take("novalues", 0):
				c.require(found.Type() == collection.HashType, noValuesWithoutHash)
				writeValue = nil
			default:
				c.fail(SyntaxError)
			}
		}
		if c.scansWhole(found) {
			count = math.MaxInt
		}
		start, replies := len(c.out.Buf), 0
		visit := func(name, value string) {
			c.env.pace(1)
			if !c.matches(pattern, name) {
				return
			}
			c.replyElement(name)
			replies++
			if writeValue != nil {
				writeValue(c, value)
				replies++
			}
		}
		if found.Type() == collection.SetType && cursor == 0 && count >= found.Len() {
			for member := range c.names(found) {
				visit(member, "")
			}
		} else if c.env.Level >= level.Redelivery {
			cursor = scanWithShortCursor(found.Scan, cursor, count, visit)
		} else {
			cursor = found.Scan(cursor, count, visit)
		}
		c.replyBefore(start, func() {
			c.out.Array(2)
			c.out.Text(strconv.FormatUint(cursor, 10))
			c.out.Array(replies)
		})
	}
}

// scanWithShortCursor returns only the upper bits of a collection's cursor, because Lua's tostring rounds to 14 digits. A page
// therefore ends where those bits change. It also accepts a whole cursor from before an upgrade.
func scanWithShortCursor(scan func(uint64, int, func(string, string)) uint64, cursor uint64, count int, visit func(string, string)) uint64 {
	const keptBits, droppedBits = 30, 23
	if cursor < 1<<keptBits {
		cursor <<= droppedBits
	}
	next := scan(cursor, count-1, visit)
	for last := next >> droppedBits; next != 0 && next>>droppedBits == last; {
		next = scan(next, 1, visit)
	}
	return next >> droppedBits
}

// replyBefore inserts the output of write at an earlier offset of the reply. It is for a header whose count is known
// only at the end.
func (c *call) replyBefore(offset int, write func()) {
	end := len(c.out.Buf)
	write()
	buf := c.out.Buf
	inserted := slices.Clone(buf[end:])
	for end > offset { // from the back, chunk by chunk
		from := max(offset, end-chunkBytes)
		c.env.copied(copy(buf[from+len(inserted):], buf[from:end]))
		end = from
	}
	copy(buf[offset:], inserted)
}

// cursor parses a scan cursor as C's strtoul does.
func (c *call) cursor(arg []byte) uint64 {
	text := cString(arg)
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(text, "+")
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	c.require(err == nil || text == "", invalidCursor)
	if negative {
		return -n
	}
	return n
}

// maxMatchSteps limits the match of one element, which cannot be suspended.
const maxMatchSteps = 8 * MaxSteps

// matches calls [Match] and charges for its worst case, in which the pattern after the first star is tried at each
// byte.
func (c *call) matches(pattern []byte, name string) bool {
	const comparisonsPerStep = 4
	if string(pattern) == "*" {
		return true
	}
	c.charge(1 + len(pattern)/comparisonsPerStep)
	if star := bytes.IndexByte(pattern, '*'); star >= 0 {
		if int64(1+len(name)/comparisonsPerStep)*int64(len(pattern)-star) > maxMatchSteps {
			c.overBudget(TooMuchWork, matchLimit)
		}
		c.chargeEach(1+len(name)/comparisonsPerStep, len(pattern)-star)
	}
	return Match(pattern, name) && (name != "" || len(pattern) == 0) // in Redis, ** needs a byte
}

// randomElements returns the implementation of HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. The given option, such as
// WITHVALUES, adds the values to the reply.
func randomElements[T any, P indexed[T]](option string, writeValue valueWriter) func(*call) {
	return func(c *call) {
		if len(c.args) == 2 {
			if found := P(findWhole[T](c, c.args[1])); found.Len() > 0 {
				name, _ := found.At(c.random(found.Len()))
				c.out.Text(name)
			} else {
				c.out.Null()
			}
			return
		}
		withValues := len(c.args) > 3
		c.require(!withValues || writeValue != nil, SyntaxError)
		count := c.between(c.args[2], -math.MaxInt64, math.MaxInt64)
		if withValues {
			c.require(len(c.args) == 4 && EqualFold(c.args[3], option), SyntaxError)
			c.require(max(count, -count) <= math.MaxInt64/2, outOfRange)
		}
		found := P(findWhole[T](c, c.args[1]))
		if hash, ok := any(found).(*collection.Hash); ok {
			found = any(hash.Indexed()).(P)
		}
		positions := c.sample(found.Len(), count)
		if withValues {
			c.out.Pairs(len(positions))
		} else {
			c.out.Array(len(positions))
		}
		for _, i := range positions {
			c.env.pace(lookupSteps)
			name, value := found.At(i)
			if withValues {
				c.out.Pair()
				c.replyElement(name)
				writeValue(c, value)
			} else {
				c.replyElement(name)
			}
		}
	}
}

// sample draws random positions below n, and charges for looking them up. A positive count yields at most count
// distinct positions, and a negative count yields exactly -count positions that may repeat. If all n are selected, they
// are in order.
func (c *call) sample(n int, count int64) []int {
	if n == 0 {
		return nil
	}
	size := int(min(max(-count, min(count, int64(n))), math.MaxInt))
	c.chargeEach(size, c.scaled(lookupSteps))
	c.reserveEach(size, elementBytes/4)
	positions := make([]int, size)
	moved := map[int]int{} // a Fisher-Yates shuffle that stores only what differs: place i holds i+moved[i]
	for i := range positions {
		c.env.pace(filterSteps)
		switch {
		case count < 0:
			positions[i] = c.random(n)
		case size == n:
			positions[i] = i
		default:
			j := i + c.random(n-i)
			positions[i], moved[j] = j+moved[j], i+moved[i]-j
		}
	}
	return positions
}

// keysBeforeTimeout is the KeySpec of BLPOP and similar commands.
var keysBeforeTimeout = KeySpec{First: 1, Last: -2, Step: 1}

// waitForAny returns the parser of "key [key ...] timeout".
func waitForAny(t collection.Type) func(*call) Wait {
	return func(c *call) Wait {
		last := len(c.args) - 1
		return Wait{Keys: c.args[1:last], Type: t, Timeout: c.timeout(c.args[last])}
	}
}

// A multiPop holds the arguments of LMPOP, ZMPOP, BLMPOP or BZMPOP.
type multiPop struct {
	Wait
	fromBack bool // RIGHT or MAX
	count    int
}

// multiPop parses the arguments of such a command. The words front and back name the two ends of the collection.
func (c *call) multiPop(t collection.Type, front, back string) multiPop {
	o := options(c.args[c.command.Keys.CountAt:])
	n := c.atLeast(o.next(), 1, noKeys)
	c.require(n < len(o), SyntaxError)
	p := multiPop{Wait: Wait{Keys: o[:n], Type: t}, fromBack: c.either(o[n], front, back), count: 1}
	if o = o[n+1:]; o.take("count", 1) {
		p.count = c.atLeast(o.next(), 1, countNotPositive)
	}
	c.require(len(o) == 0, SyntaxError)
	if c.command.Is(Blocking) {
		p.Timeout = c.timeout(c.args[1])
	}
	return p
}

// popFirst calls pop with the first of the keys that is present, or replies that there is none.
func popFirst[T any, P indexed[T]](c *call, keys [][]byte, pop func(key []byte, found *T)) {
	for _, key := range keys {
		if found := find[T](c, key); P(found).Len() > 0 {
			pop(key, found)
			return
		}
	}
	c.wouldBlock = c.command.Is(Blocking)
	c.out.NullArray()
}
