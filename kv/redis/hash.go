package redis

import (
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var hashCommands = []*Command{
	{Name: "hset", Level: level.Types, Group: "hash", Arity: -4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: hset,
		Usage: "key field value [field value ...]", Summary: "Sets fields of a hash, and counts the new ones."},
	{Name: "hmset", Level: level.Types, Group: "hash", Arity: -4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Updates, run: hmset,
		Usage: "key field value [field value ...]", Summary: "Sets fields of a hash."},
	{Name: "hsetnx", Level: level.Types, Group: "hash", Arity: 4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Inserts, run: hsetnx,
		Usage: "key field value", Summary: "Sets a hash field only if it does not exist."},
	{Name: "hget", Level: level.Types, Group: "hash", Arity: 3, Flags: ReadOnly | Fast,
		Keys: oneKey, Access: Reads, run: hget,
		Usage: "key field", Summary: "Returns the value of a field."},
	{Name: "hmget", Level: level.Types, Group: "hash", Arity: -3, Flags: ReadOnly | Fast,
		Keys: oneKey, Access: Reads, run: hmget,
		Usage: "key field [field ...]", Summary: "Returns the values of several fields."},
	{Name: "hstrlen", Level: level.Types, Group: "hash", Arity: 3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: hstrlen,
		Usage: "key field", Summary: "Returns the length of a field's value."},
	{Name: "hgetall", Level: level.Types, Group: "hash", Arity: 2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: hgetall,
		Usage: "key", Summary: "Returns a whole hash."},
	{Name: "hkeys", Level: level.Types, Group: "hash", Arity: 2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: hkeys,
		Usage: "key", Summary: "Lists the fields of a hash."},
	{Name: "hvals", Level: level.Types, Group: "hash", Arity: 2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: hvals,
		Usage: "key", Summary: "Lists the values of a hash."},
	{Name: "hincrby", Level: level.Types, Group: "hash", Arity: 4, Flags: Write | DenyOOM | Fast | Short,
		Keys: oneKey, Access: Reads | Updates, run: hincrby,
		Usage: "key field increment", Summary: "Adds an integer to a field."},
	{Name: "hincrbyfloat", Level: level.Types, Group: "hash", Arity: 4, Flags: Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates, run: hincrbyfloat,
		Usage: "key field increment", Summary: "Adds a float to a field."},
	{Name: "hdel", Level: level.Types, Group: "hash", Arity: -3, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Deletes, run: deleteNames[collection.Hash],
		Usage: "key field [field ...]", Summary: "Removes fields from a hash."},
	{Name: "hexists", Level: level.Types, Group: "hash", Arity: 3, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: hasNames[collection.Hash],
		Usage: "key field", Summary: "Checks whether a hash has a field."},
	{Name: "hlen", Level: level.Types, Group: "hash", Arity: 2, Flags: ReadOnly | Fast | Short,
		Keys: oneKey, Access: Inspects, run: cardinality[collection.Hash],
		Usage: "key", Summary: "Counts the fields of a hash."},
	{Name: "hrandfield", Level: level.Types, Group: "hash", Arity: -2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: randomElements[collection.Hash]("withvalues", (*call).replyElement),
		Usage: "key [count [WITHVALUES]]", Summary: "Returns random fields of a hash."},
	{Name: "hscan", Level: level.Types, Group: "hash", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: scanElements[collection.Hash]((*call).replyElement),
		Usage: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", Summary: "Iterates over a hash."},
}

// A hashField is the field that the arguments "key field" name.
type hashField struct {
	hash *collection.Hash
	collection.Lookup
}

// field searches for that field.
func (c *call) field() (f hashField) {
	c.chargeLookup(len(c.args[2]))
	f.hash = find[collection.Hash](c, c.args[1])
	f.hash.Find(c.args[2], &f.Lookup)
	return f
}

// number returns the text of the field's number, which is zero if the field is absent.
func (f *hashField) number() string {
	if !f.Found {
		return "0"
	}
	return f.Value
}

func (c *call) putOptions(keepTTL bool) collection.PutOptions {
	return collection.PutOptions{KeepDeadline: keepTTL, InOrder: c.env.Level >= level.Standalone}
}

// setFields stores pairs of a field and a value at the command's key, and counts the new fields.
func (c *call) setFields(pairs ...[]byte) (added int) {
	c.requireArity(len(pairs)%2 == 0)
	hash := collection.Edit(find[collection.Hash](c, c.args[1]), c.env.Undo)
	const atOnce = 32 // a long command can be suspended between these runs of pairs
	for run := range slices.Chunk(pairs, 2*atOnce) {
		for pair := range slices.Chunk(run, 2) {
			c.chargeUpdate(len(pair[0]) + len(pair[1]))
		}
		added += hash.PutAll(run, c.putOptions(false))
	}
	c.update(c.args[1], hash, "hset")
	return added
}

// updateField stores a value in a field, and keeps its TTL. It overwrites the field's hash.
func (c *call) updateField(f *hashField, value []byte) {
	c.charge(lookupSteps) // replicas count a second lookup of the key
	hash := collection.Edit(f.hash, c.env.Undo)
	c.chargeUpdate(len(c.args[2]) + len(value))
	hash.PutFound(&f.Lookup, c.args[2], value, c.putOptions(true))
	c.update(c.args[1], hash, c.command.Name)
}

func hset(c *call) { c.out.Count(c.setFields(c.args[2:]...)) }

func hmset(c *call) {
	c.setFields(c.args[2:]...)
	c.out.OK()
}

func hsetnx(c *call) {
	if c.field().Found {
		c.out.Count(0)
		return
	}
	hset(c)
}

func hget(c *call) {
	hash := find[collection.Hash](c, c.args[1])
	for _, field := range c.args[2:] {
		c.replyField(hash, field)
	}
}

// replyField replies with the value of a field or with null, and reports whether the field is present.
func (c *call) replyField(hash *collection.Hash, field []byte) bool {
	c.chargeLookup(len(field))
	value, found := hash.Get(field)
	if found {
		c.out.Text(value)
	} else {
		c.out.Null()
	}
	return found
}

func hmget(c *call) {
	c.out.Array(len(c.args) - 2)
	hget(c)
}

func hstrlen(c *call) { c.out.Count(len(c.field().Value)) }

func hgetall(c *call) {
	hash := findWhole[collection.Hash](c, c.args[1])
	c.out.Map(hash.Len())
	for field, value := range hash.Elements(0) {
		c.replyElement(field)
		c.replyElement(value)
	}
}

func hkeys(c *call) {
	hash := findWhole[collection.Hash](c, c.args[1])
	c.out.Array(hash.Len())
	for field := range hash.Elements(0) {
		c.replyElement(field)
	}
}

func hvals(c *call) {
	hash := findWhole[collection.Hash](c, c.args[1])
	c.out.Array(hash.Len())
	for _, value := range hash.Elements(0) {
		c.replyElement(value)
	}
}

func hincrby(c *call) {
	increment := c.integer(c.args[3])
	f := c.field()
	n, ok := ParseInt(f.number())
	c.require(ok, fieldNotAnInteger)
	sum := n + increment
	c.require((sum < n) == (increment < 0), Overflow)
	c.updateField(&f, strconv.AppendInt(make([]byte, 0, len("-9223372036854775808")), sum, 10))
	c.out.Integer(sum)
}

func hincrbyfloat(c *call) {
	increment := c.longDouble(string(c.args[3]), NotAFloat)
	c.require(!increment.IsInf(), incrementNotFinite)
	f := c.field()
	sum := c.addLongDoubles(c.longDouble(f.number(), fieldNotAFloat), increment)
	c.updateField(&f, sum)
	c.out.Bulk(sum)
}
