package redis

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

// These commands write or delete strings under a condition, for which lock libraries would otherwise need a script.
var conditionalCommands = []*Command{
	{Name: "msetex", Level: level.Standalone, Group: "string", Arity: -4, Flags: Write | DenyOOM | Short,
		Keys: KeySpec{CountAt: 1, Pairs: true}, Access: ReplacesKey, run: msetex, remote: remoteMsetex,
		Usage:   "numkeys key value [key value ...] [NX | XX] [" + expiryUsage + " | KEEPTTL]",
		Summary: "Sets the values and the TTL of several keys atomically. NX requires that none exists, and XX that all do."},
	{Name: "delex", Level: level.Standalone, Group: "string", Arity: -2, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Deletes, run: delex,
		Usage: "key [IFEQ value | IFNE value]", Summary: "Deletes a key, optionally only if its value is or is not the given one."},
	{Name: "delifeq", Level: level.Standalone, Group: "string", Arity: 3, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Deletes, run: delifeq,
		Usage: "key value", Summary: "Deletes a key only if it has the given value."},
}

// A multiSet holds the arguments of MSETEX.
type multiSet struct {
	pairs           [][]byte
	nx, xx, keepTTL bool
	at              int64 // the deadline, or zero
}

func parseMsetex(c *call) (m multiSet) {
	n := c.atLeast(c.args[1], 1, badKeyCount)
	c.require(n <= len(c.args[2:])/2, tooFewPairs)
	m.pairs = c.args[2 : 2+2*n]
	var format timeFormat
	var amount []byte
	for o := options(c.args[2+2*n:]); len(o) > 0; {
		earlier := format
		switch {
		case !m.xx && o.take("nx", 0):
			m.nx = true
		case !m.nx && o.take("xx", 0):
			m.xx = true
		case format == timeFormat{} && o.take("keepttl", 0):
			m.keepTTL = true
		default:
			c.require(!m.keepTTL && o.takeExpiry(&format), SyntaxError)
			c.require(earlier == timeFormat{} || earlier == format, SyntaxError)
			amount = o.next()
		}
	}
	if format != (timeFormat{}) {
		m.at = format.parse(c, amount, 1)
	}
	return m
}

func msetex(c *call) {
	m := parseMsetex(c)
	for i := 0; i < len(m.pairs) && (m.nx || m.xx); i += 2 {
		if c.lookup(m.pairs[i]).Present != m.xx {
			c.out.Boolean(false)
			return
		}
	}
	for pair := range slices.Chunk(m.pairs, 2) {
		m.set(c, pair[0], pair[1])
	}
	c.out.Boolean(true)
}

func (m multiSet) set(c *call, key, value []byte) {
	c.chargeUpdate(len(key) + len(value))
	c.keys.SetString(key, value)
	if m.at != 0 {
		c.notify("expire", key)
	}
	c.notify("set", key)
	if !m.keepTTL {
		c.charge(updateSteps)
		c.keys.SetExpiry(key, m.at)
		c.lookup(key) // removes a key whose deadline has passed, even if the store's clock is behind the round's clock
	}
}

func delex(c *call) {
	c.requireArity(len(c.args) == 2 || len(c.args) == 4)
	v := c.lookup(c.args[1])
	if !v.Present || len(c.args) == 2 {
		c.deleteIf(v.Present)
		return
	}
	c.require(v.Collection == nil, conditionOnCollection)
	wantsEqual := c.oneOf(c.args[2], badCondition, "ifeq", "ifne") == "ifeq"
	c.deleteIf(c.hasValue(v, c.args[3]) == wantsEqual)
}

func delifeq(c *call) { c.deleteIf(c.hasValue(c.findString(c.args[1]), c.args[2])) }

// hasValue reports whether the string at the command's key equals want. The value v describes that key.
func (c *call) hasValue(v Value, want []byte) bool {
	c.chargeLookup(len(want))
	return v.Present && v.Length == len(want) && bytes.Equal(c.keys.Bytes(c.args[1], 0, v.Length), want)
}

func (c *call) deleteIf(condition bool) {
	if condition {
		c.charge(updateSteps)
		c.remove(c.args[1])
	}
	c.out.Boolean(condition)
}
