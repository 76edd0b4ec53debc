package redis

import (
	"errors"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

const restoreUsage = "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]"

var dumpCommands = []*Command{
	{Name: "dump", Level: level.Migration, Group: "generic", Arity: 2, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: dump,
		Usage: "key", Summary: "Returns a value in the serialization format of Redis."},
	{Name: "restore", Level: level.Migration, Group: "generic", Arity: -4, Flags: Write | DenyOOM,
		Keys: oneKey, Access: ReplacesKey, Categories: category.Keyspace | category.Dangerous, run: restore,
		Usage: restoreUsage, Summary: "Creates a key from a value that DUMP has returned."},
	{Name: "restore-asking", Level: level.Migration, Group: "server", Arity: -4, Flags: Write | DenyOOM | Asking,
		Keys: oneKey, Access: ReplacesKey, Categories: category.Keyspace | category.Dangerous, run: restore,
		Usage: restoreUsage, Summary: "Is RESTORE as MIGRATE sends it from a node of Redis Cluster."},
}

func dump(c *call) {
	key := c.args[1]
	v := c.lookup(key)
	if !v.Present {
		c.out.Null()
		return
	}
	if v.Length > c.env.ReplyBytes {
		c.refuseReply(v.Length - c.env.ReplyBytes) // fails before the value is serialized
	}
	value := rdb.Value{Collection: v.Collection}
	if v.Collection != nil {
		c.chargeDump(v.Collection)
	}
	for from := 0; from < v.Length; from += chunkBytes {
		value.Chunks = append(value.Chunks, c.substring(key, from, min(from+chunkBytes, v.Length)))
	}
	c.out.Bulk(rdb.AppendPayload(nil, value, rdb.Meter{Passed: c.pacer(), Copied: c.env.copied, Grow: func(bytes int) {
		if bytes > c.env.ReplyBytes {
			c.refuseReply(bytes - c.env.ReplyBytes)
		}
	}}))
}

// chargeDump charges for serializing a collection.
func (c *call) chargeDump(found collection.Collection) {
	c.charge(2 * found.Bytes() / bytesPerStep)
	switch found := found.(type) {
	case *collection.Stream:
		const bytesPerField = 8
		c.chargeEach(found.Len(), lookupSteps)
		c.charge(found.Bytes() / bytesPerField)
	case *collection.Hash:
		if found.FirstDeadline() != 0 {
			c.chargeEach(found.Len()+found.Expired(), lookupSteps)
		}
	}
	c.chargeEach(found.Len(), filterSteps)
}

func restore(c *call) {
	key := c.args[1]
	replace, format := c.restoreOptions()
	c.require(replace || !c.lookup(key).Present, busyKey)
	ttl := c.integer(c.args[2])
	c.require(ttl >= 0, negativeTTL)
	value := c.readPayload(c.args[3])
	var at int64
	if ttl > 0 {
		at = format.parse(c, c.args[2], 1)
	}
	if hash, ok := value.Collection.(*collection.Hash); ok {
		if c.env.Level < level.Standalone {
			hash.ForgetOrder()
		}
		value.Collection = c.withoutExpired(hash)
	}
	c.chargeUpdate(len(key))
	expired := (at != 0 && at <= c.env.Now) || (value.Collection != nil && value.Collection.Len() == 0)
	if !expired && c.keys.Lookup(key).Present {
		c.notify("new", key) // Redis deletes the key first
	}
	switch {
	case expired:
		c.remove(key)
	case value.Collection != nil:
		c.replace(key, value.Collection, "restore")
	default:
		c.replaceString(key, value.Chunks[0], "restore")
	}
	if at != 0 && c.lookup(key).Present {
		c.charge(updateSteps)
		c.keys.SetExpiry(key, at)
	}
	c.out.OK()
}

// restoreOptions reads the options of RESTORE. It checks IDLETIME and FREQ but drops them, because they only guide
// eviction.
func (c *call) restoreOptions() (replace bool, format timeFormat) {
	format = inMilliseconds
	var idle, frequency bool
	for o := options(c.args[4:]); len(o) > 0; {
		switch {
		case o.take("replace", 0):
			replace = true
		case o.take("absttl", 0):
			format = unixMilliseconds
		case !frequency && o.take("idletime", 1):
			idle = true
			c.require(c.integer(o.next()) >= 0, badIdleTime)
		case !idle && o.take("freq", 1):
			frequency = true
			n := c.integer(o.next())
			c.require(n >= 0 && n <= 255, badFrequency)
		default:
			c.fail(SyntaxError)
		}
	}
	return replace, format
}

// restoreSteps is the cost of an element of a payload, by the type of its collection. Besides time, it bounds the
// memory that the elements take until they are sorted.
var restoreSteps = [...]int{
	collection.None: filterSteps, collection.ListType: filterSteps, collection.SetType: updateSteps,
	collection.HashType: updateSteps, collection.SortedSetType: 2 * updateSteps, collection.StreamType: rewriteSteps,
}

// readPayload decodes a payload within the budget.
//
// Compression, and field names that the entries of a stream share, let a short payload expand to a huge value. So once
// the output exceeds a few times the payload's size, every further byte costs a whole step. No log entry can then make
// a replica allocate much more than its arguments take plus one byte for each step.
func (c *call) readPayload(payload []byte) rdb.Value {
	const usualGrowth = 4
	allowance := usualGrowth * len(payload)
	yield := func(steps, bytes int) {
		excess := max(bytes-allowance, 0)
		allowance -= bytes - excess
		c.charge(steps + 2*bytes/bytesPerStep + excess)
		c.reserve(steps + bytes) // an element takes about one byte for each of its steps
	}
	c.charge(2 * len(payload) / bytesPerStep)
	newest := rdb.TemplateVersion
	if c.env.Level < level.Availability { // which added the payloads of Redis 8.10
		newest = rdb.ArrayVersion
	}
	c.require(!rdb.PayloadIsAfter(payload, newest), badFooter)
	item, err := rdb.ReadPayload(payload, rdb.Meter{
		Expand:  func(bytes int) { yield(0, bytes) },
		Element: func(t collection.Type, bytes int) { yield(restoreSteps[t], bytes) },
		Passed:  c.pacer(), Copied: c.env.copied,
	})
	if unsupported, ok := errors.AsType[*rdb.UnsupportedError](err); ok {
		c.failWith(unsupportedPayload, unsupported.What)
	}
	c.require(err != rdb.ErrFooter, badFooter)
	c.require(err == nil, badPayload)
	return item.Value
}

// withoutExpired returns a new hash without the fields whose deadlines have passed.
func (c *call) withoutExpired(hash *collection.Hash) *collection.Hash {
	const fieldsAtOnce = 64
	for hash = hash.AsOf(c.env.Now); hash.Expired() > 0; hash = hash.WithoutExpired(fieldsAtOnce) {
		c.chargeEach(min(hash.Expired(), fieldsAtOnce), 2*updateSteps)
	}
	return hash
}
