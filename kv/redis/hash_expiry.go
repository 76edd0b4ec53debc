package redis

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

const (
	fieldsUsage      = " FIELDS numfields field [field ...]"
	fieldExpiryUsage = " [NX | XX | GT | LT]" + fieldsUsage
)

// The replies of these commands have a number for each field.
var hashExpiryCommands = []*Command{
	{Name: "hexpire", Level: level.Application, Group: "hash", Arity: -6, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: inSeconds.expireFields,
		Usage: "key seconds" + fieldExpiryUsage, Summary: "Sets the TTL of hash fields in seconds."},
	{Name: "hpexpire", Level: level.Application, Group: "hash", Arity: -6, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: inMilliseconds.expireFields,
		Usage: "key milliseconds" + fieldExpiryUsage, Summary: "Sets the TTL of hash fields in milliseconds."},
	{Name: "hexpireat", Level: level.Application, Group: "hash", Arity: -6, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: unixSeconds.expireFields,
		Usage:   "key unix-time-seconds" + fieldExpiryUsage,
		Summary: "Sets the expiry time of hash fields as a Unix timestamp in seconds."},
	{Name: "hpexpireat", Level: level.Application, Group: "hash", Arity: -6, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: unixMilliseconds.expireFields,
		Usage:   "key unix-time-milliseconds" + fieldExpiryUsage,
		Summary: "Sets the expiry time of hash fields as a Unix timestamp in milliseconds."},
	{Name: "httl", Level: level.Application, Group: "hash", Arity: -5, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: inSeconds.fieldTTLs,
		Usage: "key" + fieldsUsage, Summary: "Returns the TTL of hash fields in seconds."},
	{Name: "hpttl", Level: level.Application, Group: "hash", Arity: -5, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: inMilliseconds.fieldTTLs,
		Usage: "key" + fieldsUsage, Summary: "Returns the TTL of hash fields in milliseconds."},
	{Name: "hexpiretime", Level: level.Application, Group: "hash", Arity: -5, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: unixSeconds.fieldTTLs,
		Usage: "key" + fieldsUsage, Summary: "Returns the expiry time of hash fields as a Unix timestamp in seconds."},
	{Name: "hpexpiretime", Level: level.Application, Group: "hash", Arity: -5, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Reads, run: unixMilliseconds.fieldTTLs,
		Usage: "key" + fieldsUsage, Summary: "Returns the expiry time of hash fields as a Unix timestamp in milliseconds."},
	{Name: "hpersist", Level: level.Application, Group: "hash", Arity: -5, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Updates, run: hpersist,
		Usage: "key" + fieldsUsage, Summary: "Removes the expiry of hash fields."},
}

// The special replies for a field.
const (
	noSuchField     = -2
	fieldHasNoTTL   = -1
	conditionNotMet = 0
	fieldTTLChanged = 1
	fieldDeleted    = 2
)

// maxFieldDeadline is Redis's limit, in the year 4199.
const maxFieldDeadline = 1<<46 - 1

// fields reads "FIELDS numfields field [field ...]", and begins the reply.
func (c *call) fields(args [][]byte, badCount string) [][]byte {
	c.require(EqualFold(args[0], "fields"), fieldsMissing)
	n := c.atLeast(args[1], 1, badCount)
	c.require(n == len(args)-2, wrongFieldCount)
	c.out.Array(n)
	return args[2:]
}

// fieldDeadline returns the deadline of a field, fieldHasNoTTL or noSuchField.
func (c *call) fieldDeadline(hash *collection.Hash, field []byte) int64 {
	c.chargeLookup(len(field))
	if !hash.Has(field) {
		return noSuchField
	}
	c.chargeLookup(len(field))
	if at := hash.Deadline(field); at != 0 {
		return at
	}
	return fieldHasNoTTL
}

// chargeDeadline charges for changing a field in the two trees that hold its deadline.
func (c *call) chargeDeadline(field []byte) {
	for range 3 {
		c.chargeUpdate(len(field))
	}
}

// parseForField reads a number of units, and returns the deadline of a field.
func (f timeFormat) parseForField(c *call, arg []byte) int64 {
	n := c.integer(arg)
	c.require(n >= 0, negativeFieldExpiry)
	if n > (maxFieldDeadline-f.origin(c))/f.unit {
		c.failWith(invalidExpiry, c.command.Name)
	}
	return f.origin(c) + n*f.unit
}

func (f timeFormat) expireFields(c *call) {
	before := find[collection.Hash](c, c.args[1])
	at, o := f.parseForField(c, c.args[2]), options(c.args[3:])
	allows := func(int64) bool { return true }
	switch { // no TTL counts as later than every time
	case o.take("nx", 0):
		allows = func(old int64) bool { return old == fieldHasNoTTL }
	case o.take("xx", 0):
		allows = func(old int64) bool { return old != fieldHasNoTTL }
	case o.take("gt", 0):
		allows = func(old int64) bool { return old != fieldHasNoTTL && at > old }
	case o.take("lt", 0):
		allows = func(old int64) bool { return old == fieldHasNoTTL || at < old }
	}
	hash, changed := collection.Edit(before, c.env.Undo), false
	for _, field := range c.fields(o, fieldCountNotAboveZero) {
		switch old := c.fieldDeadline(hash, field); {
		case old == noSuchField:
			c.out.Integer(noSuchField)
		case !allows(old):
			c.out.Integer(conditionNotMet)
		case at <= c.env.Now:
			c.chargeDeadline(field)
			changed = hash.Delete(field)
			c.out.Integer(fieldDeleted)
		default:
			c.chargeDeadline(field)
			hash.SetDeadline(field, at)
			changed = true
			c.out.Integer(fieldTTLChanged)
		}
	}
	if changed {
		c.update(c.args[1], hash, c.fieldExpiryEvent(at))
	}
}

// fieldExpiryEvent returns the event of a command that has given fields a deadline.
func (c *call) fieldExpiryEvent(at int64) string {
	if at <= c.env.Now {
		return "hdel"
	}
	return "hexpire"
}

// fieldTTLs replies with the TTL or deadline of each field. Unlike the commands for keys, it rounds up.
func (f timeFormat) fieldTTLs(c *call) {
	hash := find[collection.Hash](c, c.args[1])
	for _, field := range c.fields(c.args[2:], fieldCountNotPositive) {
		at := c.fieldDeadline(hash, field)
		if at > 0 {
			at = (max(at-f.origin(c), 0) + f.unit - 1) / f.unit
		}
		c.out.Integer(at)
	}
}

func hpersist(c *call) {
	hash, changed := collection.Edit(find[collection.Hash](c, c.args[1]), c.env.Undo), false
	for _, field := range c.fields(c.args[2:], fieldCountNotPositive) {
		result := c.fieldDeadline(hash, field)
		if result > 0 {
			c.chargeDeadline(field)
			hash.SetDeadline(field, 0)
			result, changed = fieldTTLChanged, true
		}
		c.out.Integer(result)
	}
	if changed {
		c.update(c.args[1], hash, "hpersist")
	}
}

// findWhole is like [find], but removes the expired fields from a hash. Commands that read by position need it, because
// they would otherwise count those fields.
func findWhole[T any](c *call, key []byte) *T {
	found := find[T](c, key)
	if hash, ok := any(found).(*collection.Hash); ok && hash.Expired() > 0 {
		return any(c.unexpired(hash)).(*T)
	}
	return found
}

func (c *call) unexpired(view *collection.Hash) *collection.Hash {
	return collection.Pacer(c.charge).Unexpired(view)
}
