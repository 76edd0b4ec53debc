package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A cache models the client-side cache of a connection. A later write would repair a missed invalidation, so the
// workload keeps moving on to new keys, and the old ones are compared with the store at the end.
type cache struct {
	broadcast bool
	entries   []*cached
	announced uint64 // the hub's announcement count at the last invalidation
}

// A cached is a cached read. An invalidation that arrives before its reply takes effect after the reply, as the front
// end arranges.
type cached struct {
	read    store.Op
	value   []byte
	replied bool
}

const (
	cachedPrefix = "cached-"
	// The workload has two databases to itself, so that it can flush and swap them.
	firstCachedDB = 8
	// keyInterval is how often the workload advances to the next key.
	keyInterval      = 100 * time.Millisecond
	longestCachedTTL = 2 * time.Second
)

// Invalidate drops keys in all databases.
func (c *connection) Invalidate(keys [][]byte) {
	c.cache.announced = c.hub.Announcements()
	c.cache.entries = slices.DeleteFunc(c.cache.entries, func(e *cached) bool {
		return keys == nil || slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, e.read.Key) })
	})
}

func (c *connection) cacheAtRandom(chance *sim.Stream) {
	if chance.Chance(0.7) {
		c.cache = &cache{}
		return
	}
	c.Broadcast([]string{cachedPrefix}, func(err error) {
		if err != nil {
			c.refused(err)
		} else {
			c.cache = &cache{broadcast: true}
		}
	})
}

func (r *run) drawCachedKey(chance *sim.Stream, kind store.Kind) store.Op {
	key := fmt.Appendf(nil, "%s%d", cachedPrefix, int(r.world.Now()/keyInterval)+chance.IntN(4))
	return store.Op{Kind: kind, Key: key, DB: uint8(firstCachedDB + chance.IntN(2))}
}

func (r *run) readCachedKey(chance *sim.Stream) {
	caches := slices.DeleteFunc(slices.Clone(r.pushes.connections), func(c *connection) bool { return c.cache == nil })
	if len(caches) == 0 {
		return
	}
	c, get := caches[chance.IntN(len(caches))], r.drawCachedKey(chance, store.Get)
	submit := func(call *router.Call) { r.submitAnywhere(chance, call) }
	if !c.cache.broadcast && chance.Chance(0.25) {
		c.readByScript(get, submit)
	} else {
		c.read(get, submit)
	}
}

// read tracks a key, reads it and caches the result.
func (c *connection) read(get store.Op, submit func(*router.Call)) *cached {
	e := &cached{read: get}
	tracked := func(err error) {
		if err != nil {
			return
		}
		c.cache.entries = append(c.cache.entries, e)
		submit(&router.Call{Ops: []store.Op{get}, Linearizable: true, Timeout: usualTimeout, Done: func(call *router.Call) {
			if e.replied = call.Err == nil; e.replied {
				e.value = call.Results[0].Value
			}
		}})
	}
	if c.cache.broadcast {
		tracked(nil)
	} else {
		c.Track([]string{string(get.Key)}, tracked)
	}
	return e
}

// readScript reads a key that it does not declare.
var readScript = store.NewScript([]byte("return redis.call('get', ARGV[1])"))

// readByScript makes a script read a key, tracks the keys that it reports, and caches the result.
func (c *connection) readByScript(get store.Op, submit func(*router.Call)) {
	script := readScript.Op([][]byte{get.Key}, 0, false)
	script.DB, script.ListReads = get.DB, true
	c.Mark(func(mark pubsub.Mark, err error) {
		if err != nil {
			return
		}
		submit(&router.Call{Ops: []store.Op{script}, Timeout: usualTimeout, Done: func(call *router.Call) {
			if call.Err != nil || call.Results[0].Code != store.OK || c.ended {
				return
			}
			value, _, _ := reply.Parse(call.Results[0].Value)
			c.cache.entries = append(c.cache.entries, &cached{read: get, value: value.Text, replied: true})
			keys, _ := call.Results[0].ListedReads()
			for _, key := range keys {
				c.TrackSince(mark, []string{string(key)})
			}
		}})
	})
}

func (r *run) writeCachedKey(chance *sim.Stream) {
	op := r.drawCachedKey(chance, store.Put)
	op.Value = fmt.Append(nil, r.world.Now())
	ops, partition := []store.Op{op}, r.locate(op.Key)
	switch n := chance.IntN(400); {
	case n == 0:
		ops[0] = store.Op{Kind: store.Clear, DB: op.DB, OnlyDB: true}
	case n == 1:
		ops[0] = store.Op{Kind: store.Swap, DB: firstCachedDB, OtherDB: firstCachedDB + 1}
	case n < 100:
		ops[0].Kind, ops[0].TTL = store.PutExpiring, chance.Between(time.Millisecond, longestCachedTTL).Milliseconds()
	case n < 150:
		ops[0] = store.Op{Kind: store.Delete, Key: op.Key, DB: op.DB}
	case n < 200:
		ops[0].Kind = store.Append
	case n < 250:
		ops[0] = doOp("GETDEL", string(op.Key))
		ops[0].DB = op.DB
	case n < 300:
		ops = []store.Op{{Kind: store.Begin, Key: op.Key}, op}
	}
	if ops[0].Keyless() && r.plan.Resizes() {
		partition = router.Everywhere
	}
	r.submitAnywhere(chance, &router.Call{Ops: ops, Partition: partition, Timeout: usualTimeout, Done: func(*router.Call) {}})
}

// findStale describes a cached value that differs from the store, or returns nil.
func (c *connection) findStale() error {
	for _, e := range c.cache.entries {
		if stored := c.run.peek(c.run.locate(e.read.Key), e.read); e.replied && !bytes.Equal(stored.Value, e.value) {
			return fmt.Errorf("%s still caches %q for %s in database %d, where the store has %q", c.name, e.value, e.read.Key, e.read.DB, stored.Value)
		}
	}
	return nil
}

func (d *drill) invalidations() {
	d.invalidationsAt(d.run.servers[d.run.plan.Seed.Stream("cache").IntN(len(d.run.servers))])
}

// readCaughtUp returns the value that a read at the replica port of the connection's node would return.
func (c *connection) readCaughtUp(d *drill, get store.Op) (value []byte) {
	done := false
	read := &router.Call{Ops: []store.Op{get}, Session: c.replicaSession(), Timeout: healLimit, Done: func(read *router.Call) {
		done = true
		if read.Err == nil {
			value = read.Results[0].Value
		}
	}}
	d.run.world.Send(d.run.clients[1], router.Submit{Calls: []*router.Call{read}})
	d.run.waitFor(func() bool { return done }, healLimit)
	return value
}

// invalidationsAt checks each cause of an invalidation separately, for a cache on one server.
func (d *drill) invalidationsAt(n actors.NodeID) {
	c := d.open(n)
	c.cache = &cache{}
	op := func(kind store.Kind) store.Op { return store.Op{Kind: kind, Key: d.key("cached"), DB: firstCachedDB} }
	put, expiring := op(store.Put), op(store.PutExpiring)
	put.Value, expiring.TTL = []byte("value"), 2*promptly.Milliseconds()
	expect := func(cause string, limit time.Duration, change func()) {
		e := c.read(op(store.Get), func(call *router.Call) {
			d.run.world.Send(d.run.clients[1], router.Submit{Calls: []*router.Call{call}})
		})
		d.require(d.run.waitFor(func() bool { return e.replied }, healLimit), check.CachesCoherent, "a tracked read before %s failed", cause)
		change()
		gone := func() bool { return c.lost || !slices.Contains(c.cache.entries, e) }
		d.expectWithin(limit, gone, check.CachesCoherent, "no invalidation followed "+cause)
		d.require(!c.lost, check.SubscribersStay, "%s was closed after %s", c.name, cause)
	}
	before := c.hub.Announcements()
	expect("a write", 0, func() { d.do(put) })
	d.require(c.cache.announced > before, check.AnnouncedWritesVisible, "an invalidation did not make sessions catch up")
	d.require(bytes.Equal(c.readCaughtUp(d, op(store.Get)), put.Value), check.AnnouncedWritesVisible, "a session missed a write after its invalidation")
	expect("a flush", 0, func() { d.do(store.Op{Kind: store.Clear, DB: firstCachedDB, OnlyDB: true}) })
	expect("a swap", 0, func() { d.do(store.Op{Kind: store.Swap, DB: firstCachedDB, OtherDB: firstCachedDB + 1}) })
	d.do(expiring)
	expect("an expiry", healLimit, func() {})
	if followers := d.followers(); !d.lacks(len(followers) == 0) {
		expect("a write to a new leader", healLimit, func() {
			d.changeLeader(followers[0])
			d.do(put)
		})
	}
}
