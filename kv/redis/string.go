package redis

import (
	"bytes"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

// The other string commands are in typedCommands.
var stringCommands = []*Command{
	{Name: "getex", Level: level.Types, Group: "string", Arity: -2, Flags: Write | Fast,
		Keys: oneKey, Access: Reads | Updates, run: getex,
		Usage:   "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]",
		Summary: "Returns a string, and changes its expiry."},
	{Name: "incrbyfloat", Level: level.Types, Group: "string", Arity: 3, Flags: Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates, run: incrbyfloat,
		Usage: "key increment", Summary: "Adds a float to a string."},
	{Name: "msetnx", Level: level.Types, Group: "string", Arity: -3, Flags: Write | DenyOOM,
		Keys: keysWithValues, Access: CreatesKey, run: msetnx, remote: remoteMsetnx,
		Usage: "key value [key value ...]", Summary: "Sets several strings if none of the keys exists."},
	{Name: "lcs", Level: level.Types, Group: "string", Arity: -3, Flags: ReadOnly,
		Keys: twoKeys, Access: Reads, run: lcs,
		Usage:   "key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]",
		Summary: "Finds the longest common subsequence of two strings."},
}

var keysWithValues = KeySpec{First: 1, Last: -1, Step: 2}

// substring returns a part of the string at key, within its length. It must not be changed.
func (c *call) substring(key []byte, from, to int) []byte {
	c.chargeLookup(len(key) + to - from)
	return c.keys.Bytes(key, from, to)
}

// replyString replies with the whole string at key, which has that length.
func (c *call) replyString(key []byte, length int) {
	if length > c.env.ReplyBytes {
		c.refuseReply(length - c.env.ReplyBytes) // before a long string is copied
	}
	c.chargeLookup(len(key) + length)
	c.out.beginString(length)
	for at := 0; at < length; at += chunkBytes {
		writeChunks(c.out, c.keys.Bytes(key, at, min(at+chunkBytes, length)), xxhash.Sum64)
	}
	c.out.endString()
}

// replaceString stores a string, and removes the key's TTL.
func (c *call) replaceString(key, value []byte, event string) {
	c.charge(updateSteps)
	c.keys.Delete(key)
	c.chargeUpdate(len(key) + len(value))
	c.keys.SetString(key, value)
	c.notify(event, key)
}

func getex(c *call) {
	key := c.args[1]
	var format timeFormat
	var amount []byte
	for o := options(c.args[2:]); len(o) > 0; {
		c.require(bytes.EqualFold(o[0], c.args[2]), SyntaxError) // one option, which may be repeated
		if o.takeExpiry(&format) {
			amount = o.next()
		} else {
			c.require(o.take("persist", 0), SyntaxError)
		}
	}
	v := c.findString(key)
	if !v.Present {
		c.out.Null()
		return
	}
	var at int64
	if format != (timeFormat{}) {
		at = format.parse(c, amount, 1)
	}
	c.replyString(key, v.Length)
	if at != 0 {
		c.expireAt(key, at)
	} else if len(c.args) > 2 {
		c.removeExpiry(key)
	}
}

func incrbyfloat(c *call) {
	key, value := c.args[1], "0"
	if v := c.findString(key); v.Present {
		c.require(v.Length <= maxLongDoubleBytes, NotAFloat)
		value = string(c.substring(key, 0, v.Length))
	}
	sum := c.addLongDoubles(c.longDouble(value, NotAFloat), c.longDouble(string(c.args[2]), NotAFloat))
	c.chargeUpdate(len(sum))
	c.keys.SetString(key, sum)
	c.notify("incrbyfloat", key)
	c.out.Bulk(sum)
}

// pairs yields the arguments of MSET and MSETNX.
func (c *call) pairs() iter.Seq[[][]byte] {
	c.requireArity(len(c.args)%2 == 1)
	return slices.Chunk(c.args[1:], 2)
}

func mset(c *call) {
	for pair := range c.pairs() {
		c.replaceString(pair[0], pair[1], "set")
	}
	c.out.OK()
}

func msetnx(c *call) {
	for pair := range c.pairs() {
		if c.lookup(pair[0]).Present {
			c.out.Boolean(false)
			return
		}
	}
	for pair := range c.pairs() {
		c.replaceString(pair[0], pair[1], "set")
	}
	c.out.Boolean(true)
}

const (
	maxLCSCells  = 128 << 20 // as in Redis
	cellsPerStep = 3
)

func lcs(c *call) {
	first, second := c.lookup(c.args[1]), c.lookup(c.args[2])
	c.require(first.Collection == nil && second.Collection == nil, lcsNotStrings)
	var onlyLength, indexes, withLengths bool
	var shortest int64
	for o := options(c.args[3:]); len(o) > 0; {
		switch {
		case o.take("len", 0):
			onlyLength = true
		case o.take("idx", 0):
			indexes = true
		case o.take("withmatchlen", 0):
			withLengths = true
		case o.take("minmatchlen", 1):
			shortest = c.integer(o.next())
		default:
			c.fail(SyntaxError)
		}
	}
	c.require(!onlyLength || !indexes, lcsLengthAndIndexes)

	if c.env.Large && int64(first.Length+1)*int64(second.Length+1) > maxLCSCells {
		c.fail(lcsLimit)
	}
	c.chargeEach(first.Length+1, second.Length/cellsPerStep+1)
	c.reserveEach(first.Length+1, 2*(second.Length+1))
	a, b := c.substring(c.args[1], 0, first.Length), c.substring(c.args[2], 0, second.Length)
	runs := c.commonRuns(a, b)
	var common []byte
	for _, r := range slices.Backward(runs) {
		common = append(common, a[r.inA:r.inA+r.length]...)
	}
	switch {
	case onlyLength:
		c.out.Count(len(common))
	case indexes:
		runs = slices.DeleteFunc(runs, func(r commonRun) bool { return int64(r.length) < shortest })
		c.out.Map(2)
		c.out.Label("matches")
		c.out.Array(len(runs))
		for _, r := range runs {
			r.reply(c, withLengths)
		}
		c.out.Label("len")
		c.out.Count(len(common))
	default:
		c.out.Bulk(common)
	}
}

// A commonRun is a part of a common subsequence that has no gap in either string.
type commonRun struct{ inA, inB, length int }

// commonRuns returns a longest common subsequence, from its end to its start. If there are several, it picks the same
// one as Redis.
func (c *call) commonRuns(a, b []byte) (runs []commonRun) {
	// The cell i*width+j holds the length for a[:i] and b[:j]. It cannot overflow, because the budget limits the
	// shorter string.
	width := len(b) + 1
	lengths := make([]uint16, (len(a)+1)*width)
	for i := range a {
		above, row := lengths[i*width:], lengths[(i+1)*width:]
		for j := range b {
			if j%chunkBytes == 0 {
				c.env.pace(1 + min(len(b), chunkBytes)/cellsPerStep)
			}
			if a[i] == b[j] {
				row[j+1] = above[j] + 1
			} else {
				row[j+1] = max(above[j+1], row[j])
			}
		}
	}
	for i, j := len(a), len(b); i > 0 && j > 0; {
		switch {
		case a[i-1] == b[j-1]:
			end := i
			for i > 0 && j > 0 && a[i-1] == b[j-1] {
				i, j = i-1, j-1
			}
			runs = append(runs, commonRun{i, j, end - i})
		case lengths[(i-1)*width+j] > lengths[i*width+j-1]:
			i--
		default:
			j--
		}
	}
	return runs
}

func (r commonRun) reply(c *call, withLength bool) {
	if withLength {
		c.out.Array(3)
	} else {
		c.out.Array(2)
	}
	for _, start := range []int{r.inA, r.inB} {
		c.out.Array(2)
		c.out.Count(start)
		c.out.Count(start + r.length - 1)
	}
	if withLength {
		c.out.Count(r.length)
	}
}
