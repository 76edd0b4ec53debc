package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// A key is stale if its value in the cluster may differ from the source's, because a command failed or the key expired
// too early. The follower then fetches the key together with the source's replication offset. It
// goes on applying the stream, and overwrites the key when it reaches that offset. So every command takes effect once:
// the earlier ones through the copy, and the later ones through the stream.

// repairs are the stale keys of a follower.
type repairs struct {
	waiting map[dbKey]struct{} // the keys that have yet to be fetched
	fetched map[dbKey]struct{} // the keys that have an entry in copies
	copies  []keyCopy          // in the order of their offsets
	next    time.Time          // the earliest time of the next fetch
}

// A keyCopy is the value of a key at an offset of the stream.
type keyCopy struct {
	dbKey
	offset   int64
	payload  []byte // nil if the key does not exist
	deadline int64
}

// maxFetchedKeys limits one fetch. After a fetch, the source gets pauseFactor times its duration for other work.
const maxFetchedKeys, pauseFactor = 256, 4

func (r *repairs) count() int { return len(r.waiting) + len(r.fetched) }

func (r *repairs) isFetched(k dbKey) bool {
	_, fetched := r.fetched[k]
	return fetched
}

func (r *repairs) isStale(k dbKey) bool {
	_, waiting := r.waiting[k]
	return waiting || r.isFetched(k)
}

// record updates the deadlines and the stale keys after a command has been applied.
func (f *follower) record(c *command, now int64) {
	r := &f.repairs
	suspect := c.failed || f.deadlines.expiredEarly(c, now)
	if c.keepsFieldTTLs && !suspect {
		_, fields := f.deadlines.get(c.keys[0])
		suspect = fields != span{}
	}
	if f.lacksKeepTTL && c.is("set") && len(c.args) == 3 && !suspect { // it may stand for an INCRBYFLOAT, which keeps the deadline
		deadline, _ := f.deadlines.get(c.keys[0])
		_, err := strconv.ParseFloat(string(c.args[2]), 64)
		suspect = err == nil && (deadline != 0 || r.isStale(c.keys[0]))
	}
	if c.idempotent && !suspect {
		f.tally.omit(partOfKey+"idempotency records of a stream (XADD IDMP)", c.db, c.args[1])
	}
	if c.is("expiremember", "expirememberat", "pexpirememberat") && len(c.args) > 1 {
		f.tally.omit(memberDeadline, c.db, c.args[1])
	}
	f.deadlines.update(c, now)
	switch {
	case c.is("swapdb") && c.ops != nil:
		r.swap(int(c.ops[0].DB), int(c.ops[0].OtherDB))
	case !suspect && c.overwrites():
		for _, k := range c.keys {
			delete(r.waiting, k)
		}
	case suspect || slices.ContainsFunc(c.keys, r.isStale):
		// A stale key makes the other keys of its command stale too. All of them are fetched together, including keys
		// that already have a copy. Otherwise two keys could make each other stale in turn forever.
		if !slices.ContainsFunc(c.keys, func(k dbKey) bool { return !r.isFetched(k) }) {
			return
		}
		for _, k := range c.keys {
			if k.db < store.Databases {
				r.waiting[k] = struct{}{}
			} else if !c.is("del", "unlink") {
				f.tally.omit(highDatabase, k.db, []byte(k.name))
			}
		}
	}
}

// swap updates the stale keys after a SWAPDB, which has moved their values to the other database.
func (r *repairs) swap(a, b int) {
	var moved []dbKey
	for _, keys := range []map[dbKey]struct{}{r.waiting, r.fetched} {
		for k := range keys {
			if k.db == a || k.db == b {
				moved = append(moved, dbKey{a + b - k.db, k.name})
			}
		}
	}
	for _, k := range moved {
		r.waiting[k] = struct{}{}
	}
}

// findKeys asks the source for the keys of the commands that Understudy does not know. A command without keys is
// left out. findKeys also checks that all keys belong to the shard.
func (f *follower) findKeys(ctx context.Context, units []unit) error {
	var unknown []*command
	var request []byte
	for c := range commandsOf(units) {
		if c.failed && c.keys == nil && !c.isKeyless() {
			unknown = append(unknown, c)
			request = appendCommand(request, slices.Concat(words("COMMAND", "GETKEYS"), c.args)...)
		}
	}
	if len(unknown) > 0 {
		err := f.ask(ctx, func(conn *conn) error {
			err := conn.send(request)
			for i := 0; err == nil && i < len(unknown); i++ {
				err = f.receiveKeys(conn, unknown[i])
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot ask %v for the keys of the command %s: %w", f.shard.source, quote(unknown[0].args[0]), err)
		}
	}
	for c := range commandsOf(units) {
		if slices.ContainsFunc(c.keys, func(k dbKey) bool { return !f.shard.owns([]byte(k.name)) }) {
			return errResharded
		}
	}
	return nil
}

func (f *follower) receiveKeys(conn *conn, c *command) error {
	v, err := conn.receive("COMMAND GETKEYS")
	if r, refused := errors.AsType[*refusal](err); refused && strings.HasPrefix(r.text, "ERR") && !strings.Contains(r.text, "unknown command") {
		err = nil // the command has no keys
	}
	c.keys = nil
	for _, key := range v.Items {
		c.keys = append(c.keys, dbKey{c.db, string(key.Text)})
	}
	switch {
	case err != nil:
	case c.is("eval", "evalsha") && len(c.args) > 1:
		f.tally.omit("writes to undeclared keys by a script that was replicated as text", 0, c.args[1])
	case c.keys == nil:
		f.tally.omit("replicated command without keys", 0, c.args[0])
	}
	return err
}

// ask uses the control connection, and retries while the source is unavailable.
func (f *follower) ask(ctx context.Context, do func(*conn) error) error {
	return persist(ctx, f.options.Timeout, func() error { return f.control.use(ctx, do) })
}

// fetchStale fetches some of the waiting keys, once the previous copies have been written.
func (f *follower) fetchStale(ctx context.Context) error {
	r, began := &f.repairs, time.Now()
	if len(r.waiting) == 0 || len(r.copies) > 0 || began.Before(r.next) {
		return nil
	}
	var keys []dbKey
	for k := range r.waiting {
		if keys = append(keys, k); len(keys) == maxFetchedKeys {
			break
		}
	}
	var copies []keyCopy
	err := f.control.use(ctx, func(c *conn) (err error) {
		copies, err = f.fetch(c, keys)
		return err
	})
	if isFinal(err) {
		return fmt.Errorf("cannot copy %s again from %v: %w", Count(int64(len(r.waiting)), "key"), f.shard.source, err)
	} else if err != nil { // the link ends the import if the source stays away
		r.next = time.Now().Add(sampleInterval)
		return nil
	}
	r.copies, r.next = copies, time.Now().Add(pauseFactor*time.Since(began))
	for _, c := range copies {
		delete(r.waiting, c.dbKey)
		r.fetched[c.dbKey] = struct{}{}
	}
	return nil
}

// fetch reads keys, and the source's offset before and after each. It omits a key if a write came in between, which is
// rare because Redis runs the commands that it has read together. A transaction would exclude such writes, but Redis 5
// to 7.2 refuse every transaction while they exceed maxmemory.
func (f *follower) fetch(c *conn, keys []dbKey) (copies []keyCopy, err error) {
	request := appendCommand(nil, "INFO", "replication")
	for _, k := range keys {
		if k.db != 0 {
			request = appendCommand(request, "SELECT", strconv.Itoa(k.db))
		}
		request = f.control.appendDump(request, k.name)
		if k.db != 0 {
			request = appendCommand(request, "SELECT", "0")
		}
		request = appendCommand(request, "INFO", "replication")
	}
	if err := c.send(request); err != nil {
		return nil, err
	}
	// After the first failure, these two functions read nothing more.
	receive := func(command string) (v reply.Value) {
		if err == nil {
			v, err = c.receive(command)
		}
		return v
	}
	receiveOffset := func() int64 {
		r := parseRole(receive("INFO").Text)
		err = cmp.Or(err, f.checkHistory(r))
		return r.offset
	}
	before := receiveOffset()
	for _, k := range keys {
		if k.db != 0 {
			receive("SELECT")
		}
		dump := receive("DUMP")
		ttl := receive("PTTL")
		if k.db != 0 {
			receive("SELECT")
		}
		after := receiveOffset()
		if err != nil {
			return nil, err
		}
		if after == before {
			payload, deadline := f.control.parseDump(dump, ttl, f.tally.clusterTime(time.Now()))
			copies = append(copies, keyCopy{k, after, payload, deadline})
		}
		before = after
	}
	return copies, nil
}

// writeCopies overwrites the keys whose offset the stream has reached.
func (f *follower) writeCopies() error {
	r := &f.repairs
	if len(r.copies) == 0 || r.copies[0].offset > f.position {
		return nil
	}
	for ; len(r.copies) > 0 && r.copies[0].offset <= f.position; r.copies = r.copies[1:] {
		c := r.copies[0]
		r.copies[0] = keyCopy{}
		delete(r.fetched, c.dbKey)
		f.recopied++
		f.deadlines.set(c.dbKey, 0, span{})
		if c.payload != nil {
			it := decodeDump(c.dbKey, c.payload, c.deadline)
			f.deadlines.set(c.dbKey, c.deadline, fieldDeadlines(it.Value.Collection))
			if f.tally.admit(it) {
				_ = f.writer.writeKey(it) // flush returns the failure
				continue
			}
		}
		if !f.tally.isTooLong(len(c.name)) {
			keyWriter{f.writer, uint8(c.db), []byte(c.name)}.next(store.Op{Kind: store.Delete})
		}
	}
	return f.writer.flush()
}

// A control is an ordinary connection to a shard, for everything but the replication stream.
type control struct {
	shard *shard

	mu       sync.Mutex
	conn     *conn
	absolute bool // the source has PEXPIRETIME
}

// use calls do with the connection. After a failure, the next call gets a new connection.
func (c *control) use(ctx context.Context, do func(*conn) error) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		if c.conn, err = c.shard.dial(ctx); err != nil {
			return err
		}
		_, err := c.conn.do("PEXPIRETIME", "")
		c.absolute = !isRefused(err) // a redirection also proves that the command exists
	}
	if err = do(c.conn); err != nil {
		c.conn.close()
		c.conn = nil
	}
	return err
}

// appendDump appends the two commands that read a key.
func (c *control) appendDump(request []byte, key string) []byte {
	request = appendCommand(request, "DUMP", key)
	if c.absolute {
		return appendCommand(request, "PEXPIRETIME", key)
	}
	return appendCommand(request, "PTTL", key)
}

// PTTL and PEXPIRETIME return these numbers for an absent key, and for a key that does not expire.
const noKey, noDeadline = -2, -1

// parseDump decodes the replies to the commands of appendDump. The payload is nil if the key does not exist. now is the
// cluster's time in milliseconds.
func (c *control) parseDump(dump, ttl reply.Value, now int64) (payload []byte, deadline int64) {
	switch n, _ := redis.ParseInt(ttl.Text); {
	case dump.Null || n == noKey:
		return nil, 0
	case n == noDeadline:
		return dump.Text, 0
	case c.absolute:
		return dump.Text, n
	default:
		return dump.Text, now + n
	}
}
