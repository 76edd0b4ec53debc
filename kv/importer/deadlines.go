package importer

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// clockMargin is how far the clocks of the source and the cluster may differ, in milliseconds.
const clockMargin = 500

// A deadlineTable remembers when the keys of a shard expire.
//
// A Redis replica keeps an expired key until its master deletes it, but the cluster expires keys by its own clock. A
// command that the source ran before a deadline, such as PERSIST or INCR, can therefore arrive after the key is gone.
// The table finds such commands, so that their keys are copied again. An entry that outlives its key only causes a
// needless copy.
type deadlineTable struct {
	seed maphash.Seed
	dbs  [store.Databases]deadlines
	// settled is a time up to which all commands of the source have been applied.
	settled int64
	swept   int // the number of entries after the last sweep
}

// deadlines holds the deadlines of one database in Unix milliseconds, by the hash of the key.
type deadlines struct {
	keys   map[uint64]int64
	fields map[uint64]span
}

// A span covers the deadlines of the fields of a hash.
type span struct{ first, last int64 }

func newDeadlineTable() *deadlineTable {
	t := &deadlineTable{seed: maphash.MakeSeed()}
	for db := range t.dbs {
		t.clear(db)
	}
	return t
}

func (t *deadlineTable) clear(db int) { t.dbs[db] = deadlines{map[uint64]int64{}, map[uint64]span{}} }

// get returns the deadline of a key, and the span of the deadlines of its fields. Zero means none.
func (t *deadlineTable) get(k dbKey) (int64, span) {
	if k.db >= store.Databases {
		return 0, span{}
	}
	h := maphash.String(t.seed, k.name)
	return t.dbs[k.db].keys[h], t.dbs[k.db].fields[h]
}

func (t *deadlineTable) set(k dbKey, deadline int64, fields span) {
	if k.db >= store.Databases {
		return
	}
	d, h := t.dbs[k.db], maphash.String(t.seed, k.name)
	delete(d.keys, h)
	if deadline != 0 {
		d.keys[h] = deadline
	}
	delete(d.fields, h)
	if fields != (span{}) {
		d.fields[h] = fields
	}
}

// expiredEarly reports whether a command that was applied before now may have missed a key or field that the source
// still had.
func (t *deadlineTable) expiredEarly(c *command, now int64) bool {
	if c.overwrites() || c.is("hdel") { // a source replicates the expiry of a field as HDEL
		return false
	}
	from, to := t.settled-clockMargin, now+clockMargin
	for _, k := range c.keys {
		deadline, fields := t.get(k)
		if (deadline != 0 && from <= deadline && deadline <= to) || (fields.last != 0 && from <= fields.last && fields.first <= to) {
			return true
		}
	}
	return false
}

// probeFields adds a read of the fields' deadlines in front of an HDEL that may be an expiry. [deadlineTable.isExpiry]
// uses the result.
func (t *deadlineTable) probeFields(c *command) {
	if !c.is("hdel") || c.failed {
		return
	}
	if _, fields := t.get(c.keys[0]); fields != (span{}) {
		count := decimal(int64(len(c.args) - 2))
		probe := translate(c.db, slices.Concat(words("hpexpiretime"), c.args[1:2], words("fields", string(count)), c.args[2:]))
		c.ops = append(probe.ops, c.ops...)
	}
}

// isExpiry reports whether a command that has been applied only removed a key or fields whose time was up. A source
// replicates an expiry with the same commands that a client uses to delete.
func (t *deadlineTable) isExpiry(c *command, now int64) bool {
	if len(c.keys) != 1 || !c.is("del", "unlink", "hdel") {
		return false
	}
	k := c.keys[0]
	if c.failed { // the cluster cannot hold such a key, so its deletion does not count as a write
		return k.db >= store.Databases || len(k.name) > level.ShortKeyBytes
	}
	if !c.is("hdel") {
		deadline, _ := t.get(c.keys[0])
		return c.results[0].Number == 0 || (deadline != 0 && deadline <= now+clockMargin)
	}
	if len(c.results) == 1 {
		return string(c.results[0].Value) == ":0\r\n"
	}
	deadlines, rest, _ := reply.First(c.results[0].Value) // the cluster has encoded it
	for range deadlines.Len {
		var item reply.Value
		item, rest, _ = reply.First(rest)
		if deadline, _ := redis.ParseInt(item.Text); deadline == noDeadline || deadline > now+clockMargin {
			return false
		}
	}
	return true
}

// update notes the deadlines that a command sets, moves or removes.
func (t *deadlineTable) update(c *command, now int64) {
	switch {
	case c.isKeyless():
		t.updateDatabases(c.ops)
	case c.ops == nil:
	case c.is("set"):
		if op := &c.ops[0]; op.Kind == store.PutExpiring && op.TTL > 0 {
			t.set(c.keys[0], now+op.TTL, span{})
		} else if !op.KeepTTL {
			t.set(c.keys[0], op.ExpiresAt, span{})
		}
	case c.is("restore"):
		deadline, _ := redis.ParseInt(c.args[2])
		if deadline != 0 && !c.hasOption(4, "absttl") {
			deadline += now
		}
		t.set(c.keys[0], deadline, fieldDeadlinesInPayload(c.args[3]))
	case c.overwrites():
		for _, k := range c.keys {
			t.set(k, 0, span{})
		}
	case c.is("rename", "renamenx", "move", "copy"):
		deadline, fields := t.get(c.keys[0])
		if !c.is("copy") {
			t.set(c.keys[0], 0, span{})
		}
		t.set(c.keys[1], deadline, fields)
	case c.is("persist", "pexpireat", "expireat", "pexpire", "expire"):
		_, fields := t.get(c.keys[0])
		t.set(c.keys[0], deadlineOf(c, now), fields)
	case c.is("hpexpireat"):
		deadline, fields := t.get(c.keys[0])
		t.set(c.keys[0], deadline, fields.with(deadlineOf(c, now)))
	}
}

func (t *deadlineTable) updateDatabases(ops []store.Op) {
	for _, op := range ops {
		if op.Kind == store.Swap {
			t.dbs[op.DB], t.dbs[op.OtherDB] = t.dbs[op.OtherDB], t.dbs[op.DB]
			continue
		}
		for db := range t.dbs {
			if !op.OnlyDB || db == int(op.DB) {
				t.clear(db)
			}
		}
	}
}

// deadlineOf returns the deadline that a command such as PEXPIREAT sets. Servers before Redis 7 also replicate
// relative times.
func deadlineOf(c *command, now int64) int64 {
	if c.is("persist") {
		return 0
	}
	n, _ := redis.ParseInt(c.args[2])
	if c.is("expire", "expireat") {
		n *= 1000
	}
	if c.is("expire", "pexpire") {
		n += now
	}
	return n
}

func (s span) with(deadline int64) span {
	if s == (span{}) {
		return span{deadline, deadline}
	}
	return span{min(s.first, deadline), max(s.last, deadline)}
}

// settle notes that everything the source did before a time has been applied. Whenever the table has doubled in size,
// it drops the deadlines that are too old to affect any later command.
func (t *deadlineTable) settle(at int64) {
	t.settled = at
	if t.size() < 2*t.swept+1024 {
		return
	}
	for _, d := range t.dbs {
		maps.DeleteFunc(d.keys, func(_ uint64, deadline int64) bool { return deadline < at-clockMargin })
		maps.DeleteFunc(d.fields, func(_ uint64, fields span) bool { return fields.last < at-clockMargin })
	}
	t.swept = t.size()
}

func (t *deadlineTable) size() (n int) {
	for _, d := range t.dbs {
		n += len(d.keys) + len(d.fields)
	}
	return n
}
