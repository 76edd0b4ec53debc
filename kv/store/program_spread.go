package store

import (
	"errors"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A spreadCommand runs one Redis command whose keys lie in several partitions. Commands that touch only a few
// elements become smaller commands, through [redis.Remote]. The others run unchanged in a scratch store, which fetches
// whole values when they are first used and writes back those that have changed.
type spreadCommand struct {
	redisKeyspace // the scratch store's keyspace
	program       *Program
	op            *Op
	scratch       *Store
	known         map[string]bool // qualified keys that need not be fetched; true if they have changed
	changed       []string
	events        map[string]string // the keyspace event of each changed key
	stop          Result            // has a code if an operation has met a limit, or was refused
	receipt       Receipt           // of the pop that has found elements
}

// errStopped unwinds a command, which treats it as a bug.
var errStopped = errors.New("an operation of another partition was not run")

// spread runs a Do whose keys lie in several partitions.
func (p *Program) spread(o *Op) (result Result) {
	writes, forced := p.writes, p.forced
	p.guessed = false
	if row := redis.Lookup(o.Args); row.Is(redis.Splittable) {
		result = p.split(row, o)
	} else {
		c := spreadCommand{program: p, op: o, scratch: newScratch(p.store.clock), known: map[string]bool{}, events: map[string]string{}}
		result = c.run()
	}
	p.forced = forced
	if result.Code != OK && result.Code != Absent && p.writes > writes {
		p.torn = result
	}
	if p.guessed && p.need == Unneeded && result.Code == OK { // its reply may be put together from placeholders
		result.Value = guessedReply
	}
	return result
}

// split runs a command such as MGET or DEL, of which each partition does its part.
func (p *Program) split(row *redis.Command, o *Op) Result {
	t := Translation{Ops: []Op{*o}, command: row}
	var results []Result
	for _, part := range t.Split(p.partitionOf) {
		result := p.send(p.partitionOf(part[0].Key), &part[0], p.need)
		if result.Code != OK {
			return result
		}
		results = append(results, result)
	}
	if p.guessed {
		return Guess(o)
	}
	w := reply.Writer{RESP3: o.RESP3}
	t.Render(&w, results)
	return Result{Code: OK, Value: w.Buf}
}

func (c *spreadCommand) run() Result {
	s, outer := c.scratch, c.program.store
	s.pacer, c.redisKeyspace = outer.pacer, redisKeyspace{&s.keyspace}
	s.allowance = outer.allowance
	s.setBudget(&Command{Large: true}, outer.env.Steps, MaxLargeReplyBytes)
	s.env.Keyspace, s.env.Databases, s.env.Remote, s.env.Random = c, c, c, outer.env.Random
	s.env.Notifier, s.env.AnyKey, s.undoable = c, outer.env.AnyKey, true
	s.env.LongStrings = outer.env.LongStrings
	s.use(c.op.DB)
	result := s.evaluate(redis.Lookup(c.op.Args), c.op)
	outer.env.Steps = max(outer.env.Steps-int(result.Steps), 0)
	switch {
	case c.stop.Code != 0:
		return c.stop
	case result.Code == Internal:
		outer.bug = s.bug
	case result.Code == OK:
		if failure := c.writeBack(); failure.Code != OK {
			return failure
		}
		result.setReceipt(c.receipt)
	}
	return result
}

// writeBack stores the changed values, and then deletes keys. So a full partition refuses before anything is deleted.
func (c *spreadCommand) writeBack() Result {
	var ops, deletions []Op
	for _, qualified := range c.changed {
		db, key := SplitKey(qualified)
		r := c.peek(qualified)
		if r == nil {
			deletions = append(deletions, Op{Kind: Delete, DB: db, Key: []byte(key)}.withEvent(c.events[qualified]))
			continue
		}
		encoded, fits := encodeValue(r, MaxLargeCommandBytes, c.pacer)
		if !fits {
			return Result{Code: TooLarge}
		}
		ops = append(ops, importOp(db, []byte(key), encoded).withEvent(c.events[qualified]))
	}
	for _, o := range append(ops, deletions...) {
		if result := c.program.send(c.program.partitionOf(o.Key), &o, Unneeded); result.Code != OK {
			return result
		}
	}
	return Result{Code: OK}
}

// send runs an operation, and ends the command if a limit or a full partition has kept the operation from running.
func (c *spreadCommand) send(o *Op, need Need) Result {
	result := c.program.send(c.program.partitionOf(o.Key), o, need)
	if code := result.Code; code == TooLarge || code == OutOfMemory || code == Internal {
		c.stop = result.failure()
		panic(errStopped)
	}
	return result
}

// fetch copies a value into the scratch store, unless that already has the key's present state.
func (c *spreadCommand) fetch(db uint8, key []byte) {
	qualified := QualifiedKey(db, string(key))
	if _, known := c.known[qualified]; known || len(key) > c.program.maxKeyBytes { // a pattern of SORT can name any length
		return
	}
	c.known[qualified] = false
	result := c.send(&Op{Kind: Export, DB: db, Key: key}, Needed)
	if v, expires, ok := decodeValue(result.Value, c.pacer); ok {
		defer c.use(c.db)
		c.use(db)
		r := c.records.Insert(key)
		r.Version = c.stamp
		c.records.Update(r, v, expires)
	}
}

// replace notes that a key gets a new value, whatever it held.
func (c *spreadCommand) replace(db uint8, key []byte) {
	if qualified := QualifiedKey(db, string(key)); !c.known[qualified] {
		c.known[qualified], c.changed = true, append(c.changed, qualified)
	}
}

// modify notes a change that depends on what a key held.
func (c *spreadCommand) modify(key []byte) {
	c.fetch(c.db, key)
	c.replace(c.db, key)
}

func (c *spreadCommand) Lookup(key []byte) redis.Value { return c.LookupIn(c.db, key) }

func (c *spreadCommand) LookupIn(db uint8, key []byte) redis.Value {
	c.fetch(db, key)
	return c.redisKeyspace.LookupIn(db, key)
}

func (c *spreadCommand) SetString(key, b []byte) {
	c.modify(key)
	c.redisKeyspace.SetString(key, b)
}

func (c *spreadCommand) SetChunks(key []byte, chunks [][]byte) {
	c.modify(key)
	c.redisKeyspace.SetChunks(key, chunks)
}

func (c *spreadCommand) SetCollection(key []byte, value collection.Collection) {
	c.modify(key)
	c.redisKeyspace.SetCollection(key, value)
}

func (c *spreadCommand) Overwrite(key []byte, offset int, b []byte) bool {
	c.modify(key)
	return c.redisKeyspace.Overwrite(key, offset, b)
}

func (c *spreadCommand) SetExpiry(key []byte, at int64) {
	c.modify(key)
	c.redisKeyspace.SetExpiry(key, at)
}

func (c *spreadCommand) Copy(from, to []byte) { c.CopyTo(from, c.db, to) }

func (c *spreadCommand) CopyTo(from []byte, db uint8, to []byte) {
	c.fetch(c.db, from)
	c.replace(db, to)
	c.redisKeyspace.CopyTo(from, db, to)
}

func (c *spreadCommand) Delete(key []byte) {
	c.replace(c.db, key)
	c.redisKeyspace.Delete(key)
}

// Notify implements [redis.Notifier]. The key's partition publishes the event when the value is written back.
func (c *spreadCommand) Notify(db uint8, event string, key []byte) {
	c.events[QualifiedKey(db, string(key))] = event
}

// Partition implements [redis.Remote].
func (c *spreadCommand) Partition(key []byte) int { return c.program.partitionOf(key) }

// Run implements [redis.Remote].
func (c *spreadCommand) Run(args [][]byte, needed bool) redis.RemoteReply {
	p, need := c.program, Unneeded
	if needed {
		need = Needed
	}
	p.forced = p.forced || (!p.whole && !redis.Lookup(c.op.Args).Is(redis.DenyOOM))
	var t Translation
	if problem := t.Translate(redis.Find(args), args, c.op.RESP3); problem != "" {
		panic(problem) // the arguments have been checked
	}
	if needed && len(t.Ops) > 1 { // a round may depend on only so many results, so the keys must share one
		t.Ops = nil
		t.evaluate("", args, c.op.RESP3)
	}
	SetDB(t.Ops, c.op.DB)
	results, writes := make([]Result, len(t.Ops)), p.writes
	for i := range t.Ops {
		t.Ops[i].Redeliver = c.op.Redeliver
		results[i] = c.send(&t.Ops[i], need)
		c.receipt, _ = results[i].Receipt(&t.Ops[i])
	}
	w := reply.Writer{RESP3: c.op.RESP3}
	if len(results) == 1 && t.Ops[0].Kind == Do && len(results[0].Value) > 0 {
		w.Buf = results[0].Value // it may be long, and never changes
	} else {
		t.Render(&w, results)
	}
	if v, _, _ := reply.First(w.Buf); v.Null && !redis.EqualFold(args[0], "xreadgroup") {
		p.writes = writes // a pop has found nothing
	}
	return redis.RemoteReply{Encoded: w.Buf, Resolved: slices.Clone(results[0].ResolvedIDs())}
}

// ReplyNeeded implements [redis.Remote].
func (c *spreadCommand) ReplyNeeded() bool { return c.program.need == Needed }
