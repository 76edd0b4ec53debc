package redis

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// These commands read or write hash fields, and change their TTLs or delete them in the same step.
var hashAccessCommands = []*Command{
	{Name: "hsetex", Level: level.Standalone, Group: "hash", Arity: -6, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: hsetex,
		Usage:   "key [FNX | FXX] [" + expiryUsage + " | KEEPTTL] FIELDS numfields field value [field value ...]",
		Summary: "Sets hash fields and their TTL. FNX requires that none of them exists, and FXX that all do."},
	{Name: "hgetex", Level: level.Standalone, Group: "hash", Arity: -5, Flags: Write | Fast,
		Keys: oneKey, Access: Reads | Updates, run: hgetex,
		Usage: "key [" + expiryUsage + " | PERSIST]" + fieldsUsage, Summary: "Returns hash fields and changes their TTL."},
	{Name: "hgetdel", Level: level.Standalone, Group: "hash", Arity: -5, Flags: Write | Fast,
		Keys: oneKey, Access: Reads | Deletes, run: hgetdel,
		Usage: "key" + fieldsUsage, Summary: "Returns hash fields and deletes them."},
}

// fieldAccess holds the arguments of HSETEX or HGETEX.
type fieldAccess struct {
	fields   [][]byte // for HSETEX, each with its value
	expires  bool
	at       int64
	noTime   bool // KEEPTTL or PERSIST
	fnx, fxx bool
}

func (c *call) fieldAccess(withValues bool) (a fieldAccess) {
	width, noTime := 1, "persist"
	if withValues {
		width, noTime = 2, "keepttl"
	}
	for o := options(c.args[2:]); len(o) > 0; {
		var format timeFormat
		switch {
		case a.fields == nil && o.take("fields", 1):
			n := c.atLeast(o.next(), 1, badFieldCount)
			c.require(n <= len(o)/width, tooFewFields)
			a.fields, o = o[:n*width], o[n*width:]
		case o.takeExpiry(&format) || o.take(noTime, 0):
			if a.expires || a.noTime {
				c.failWith(fieldExpiryConflict, strings.ToUpper(noTime))
			}
			if a.noTime = format == (timeFormat{}); !a.noTime {
				a.expires, a.at = true, format.parseForField(c, o.next())
			}
		case withValues && (EqualFold(o[0], "fnx") || EqualFold(o[0], "fxx")):
			c.require(!a.fnx && !a.fxx, fieldConditionConflict)
			a.fnx = EqualFold(o.next(), "fnx")
			a.fxx = !a.fnx
		default:
			c.failWith(unknownArgument, cString(o[0][:min(len(o[0]), maxQuotedBytes)]))
		}
	}
	c.require(a.fields != nil, fieldsMissing)
	return a
}

// expireField gives a field that is present a deadline, or deletes the field if that time has come.
func (c *call) expireField(hash *collection.Hash, field []byte, at int64) {
	c.chargeDeadline(field)
	if at <= c.env.Now {
		hash.Delete(field)
	} else {
		hash.SetDeadline(field, at)
	}
}

func hsetex(c *call) {
	key, a := c.args[1], c.fieldAccess(true)
	hash := collection.Edit(find[collection.Hash](c, key), c.env.Undo)
	for i := 0; i < len(a.fields) && (a.fnx || a.fxx); i += 2 {
		c.chargeLookup(len(a.fields[i]))
		if hash.Has(a.fields[i]) != a.fxx {
			c.out.Boolean(false)
			return
		}
	}
	for pair := range slices.Chunk(a.fields, 2) {
		c.chargeUpdate(len(pair[0]) + len(pair[1]))
		hash.Put(pair[0], pair[1], c.putOptions(a.noTime))
	}
	c.update(key, hash, "hset")
	if a.expires {
		hash = collection.Edit(find[collection.Hash](c, key), c.env.Undo)
		for pair := range slices.Chunk(a.fields, 2) {
			c.expireField(hash, pair[0], a.at)
		}
		c.update(key, hash, c.fieldExpiryEvent(a.at))
	}
	c.out.Boolean(true)
}

func hgetex(c *call) {
	hash := collection.Edit(find[collection.Hash](c, c.args[1]), c.env.Undo)
	a, event := c.fieldAccess(false), ""
	c.out.Array(len(a.fields))
	for _, field := range a.fields {
		switch found := c.replyField(hash, field); {
		case found && a.expires:
			c.expireField(hash, field, a.at)
			event = c.fieldExpiryEvent(a.at)
		case found && a.noTime && hash.Deadline(field) != 0:
			c.chargeDeadline(field)
			hash.SetDeadline(field, 0)
			event = "hpersist"
		}
	}
	if event != "" {
		c.update(c.args[1], hash, event)
	}
}

func hgetdel(c *call) {
	hash, changed := collection.Edit(find[collection.Hash](c, c.args[1]), c.env.Undo), false
	for _, field := range c.fields(c.args[2:], fieldCountNotPositive) {
		if c.replyField(hash, field) {
			c.chargeUpdate(len(field))
			changed = hash.Delete(field)
		}
	}
	if changed {
		c.update(c.args[1], hash, "hdel")
	}
}
