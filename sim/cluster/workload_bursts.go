package cluster

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A burst is one command with many keyspace notifications that nobody has subscribed to.

const (
	burstKeyBytes = 500
	// burstShare is the rate of bursts, relative to the rate of writes to watched keys.
	burstShare = 0.02
	// largestBurst is the size of the largest burst's notifications.
	largestBurst = 40_000
)

// burst returns a transaction whose notifications take more than size bytes.
func burst(tag string, size int) []store.Op {
	key := append([]byte(tag), bytes.Repeat([]byte("b"), burstKeyBytes)...)
	writes := slices.Repeat([]store.Op{{Kind: store.Put, Key: key}}, 1+size/burstKeyBytes)
	return slices.Concat([]store.Op{{Kind: store.Begin, Key: key}}, writes, []store.Op{{Kind: store.Delete, Key: key}})
}

// writeBurst submits a burst, and may also publish a message in the middle of it.
func (r *run) writeBurst(chance *sim.Stream) {
	ops := burst(channels[chance.IntN(len(channels))], chance.IntN(largestBurst/4))
	if chance.Chance(0.5) {
		ops = slices.Insert(ops, 1+chance.IntN(len(ops)), r.newMessage("PUBLISH", channels[0]))
	}
	r.submitAnywhere(chance, &router.Call{Ops: ops, Timeout: usualTimeout, Done: r.checkCounts})
}

// outlastedBurst checks that a burst that exceeds the feeds' memory does not disconnect the subscribers of other
// channels, including other notification channels. It must run before the other drills with watchers, because their
// nodes keep requesting notifications afterwards.
func (d *drill) outlastedBurst() {
	if d.lacks(d.run.plan.Limits.Feed == 0 || 4*d.run.plan.Limits.Feed > largestBurst || len(d.followers()) < 2) {
		return
	}
	late := d.followers()[0]
	subscribers := d.subscribeEverywhere()
	d.burstAheadOf(late, d.run.newMessage("PUBLISH", d.tag))
	for _, c := range subscribers {
		d.expectAfterBurst(c, 2)
	}
	watcher := d.open(late)
	watcher.watchKeys(nil)
	d.require(d.run.waitFor(func() bool { return watcher.watcher != nil }, healLimit), check.SubscribersStay,
		"%s could not subscribe", watcher.name)
	d.sleep(promptly) // until the leader knows the watcher's subscription
	d.burstAheadOf(late, store.Op{Kind: store.Put, Key: []byte(check.WatchedPrefix + d.tag)})
	d.expectAfterBurst(watcher, 1)
}

// burstAheadOf publishes a message. Before the node late has acknowledged the message, it commits a burst that ends
// with the operation last.
func (d *drill) burstAheadOf(late actors.NodeID, last store.Op) {
	d.run.world.Pause(late)
	first := d.newRequest(store.Op{Kind: store.Begin, Key: d.key("")}, d.run.newMessage("PUBLISH", d.tag))
	second := d.newRequest(append(burst(d.tag, 4*d.run.plan.Limits.Feed), last)...)
	d.submit(d.run.clients[0], first)
	d.sleep(slowSync)
	d.submit(d.run.clients[1], second)
	d.sleep(slowSync)
	d.run.world.Resume(late)
	d.await(first)
	d.await(second)
}

func (d *drill) expectAfterBurst(c *connection, messages int) {
	d.run.waitFor(func() bool { return c.received == messages || c.ended }, healLimit)
	d.require(c.received == messages && !c.lost, check.SubscribersStay, "%s received %d of %d messages around a burst of notifications", c.name, c.received, messages)
}
