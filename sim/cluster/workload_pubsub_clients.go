package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// Clients also subscribe by themselves, as the Go client does. The leaders send them only their own channels.

// keepClientsConnected keeps about one connection on each client, so that a client rarely selects all channels.
func (r *run) keepClientsConnected(purpose string, begin func(*connection, *sim.Stream)) {
	var nodes []actors.NodeID
	for _, client := range r.clients {
		nodes = append(nodes, client.Node)
	}
	r.keepConnectedTo(&nodes, len(nodes), purpose, begin)
}

// unusedChannels returns channels on which nobody publishes.
func unusedChannels(first, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("unused-", first+i))
	}
	return names
}

// subscribeBriefly changes the selection of a client twice, which its other subscribers must not notice.
func (r *run) subscribeBriefly(chance *sim.Stream) {
	n := r.clients[chance.IntN(len(r.clients))].Node
	if !r.world.Up(n) {
		return
	}
	c := r.connect(n)
	if chance.Chance(0.3) {
		c.subscribeAtRandom(chance)
	} else {
		c.request(pubsub.Kind(chance.IntN(3)), unusedChannels(chance.IntN(100), 1+chance.IntN(60)), nil)
	}
	r.world.After(chance.Between(time.Millisecond, 500*time.Millisecond), c.close)
}

// quietClient checks that a client's subscriber and the publishers of other channels do not affect each other.
func (d *drill) quietClient() {
	r := d.run
	client, quiet := r.clients[1].Node, d.tag+"-quiet"
	c := d.open(client)
	c.subscribe(pubsub.Channel, append(unusedChannels(0, 100), quiet, d.tag)...)
	r.waitFor(func() bool { return c.subscriber != nil || c.ended }, healLimit)
	d.require(c.subscriber != nil, check.SubscribersStay, "%s could not subscribe", c.name)
	c.close()

	c = d.open(client)
	c.subscribe(pubsub.Channel, quiet)
	r.waitFor(func() bool { return c.subscriber != nil || c.ended }, healLimit)
	begin := store.Op{Kind: store.Begin, Key: d.key("")}
	results := d.do(begin, r.newMessage("PUBLISH", d.tag), r.newMessage("PUBLISH", quiet))
	d.require(receivers(results[1]) == 0 && receivers(results[2]) == 1, check.ReceiversCounted,
		"two messages had %d and %d receivers instead of 0 and 1", receivers(results[1]), receivers(results[2]))
	d.forbidChannel(client, d.tag)

	r.world.Pause(client)
	held := d.newRequest(begin, r.newMessage("PUBLISH", quiet))
	d.submit(r.clients[0], held)
	r.waitFor(func() bool { return held.done || (c.subscriber != nil && c.subscriber.Missing() != nil) }, healLimit)
	began := r.world.Now()
	d.publish()
	d.require(r.world.Now()-began < promptly, check.ChannelsIsolated,
		"a publisher waited for %v for a frozen subscriber of another channel", r.world.Now()-began)
	r.world.Resume(client)
	d.await(held)
	d.sleep(promptly)

	d.displaceCursorOf(client)
	d.sleep(2 * time.Second) // until the client has found the leader
	d.do(begin, r.newMessage("PUBLISH", quiet))
	r.waitFor(func() bool { return c.received == 3 || c.ended }, healLimit)
	d.require(c.received == 3, check.SubscribersStay, "%s received %d of 3 messages around a burst on another channel", c.name, c.received)
}

// forbidChannel checks that no more messages of a channel are sent to a client.
func (d *drill) forbidChannel(client actors.NodeID, channel string) {
	d.run.world.Observe(sim.KindsOf(sim.Received), func(e *sim.Event) {
		batch, _ := e.Message.(wire.FeedBatch)
		for _, event := range batch.Events {
			if e.Node == client && event.Name == channel {
				d.run.failf(check.ChannelsIsolated, "client %v was sent a message of %s, to which it does not subscribe", client, channel)
			}
		}
	})
}

// displaceCursorOf overfills a small feed and changes its leader while a client is frozen.
func (d *drill) displaceCursorOf(client actors.NodeID) {
	limit := d.run.plan.Limits.Feed
	if d.lacks(limit == 0 || limit > largestBurst || len(d.followers()) < 2) {
		return
	}
	d.run.world.Pause(client)
	d.do(store.Op{Kind: store.Begin, Key: d.key("")}, doOp("PUBLISH", d.tag, strings.Repeat("x", limit)))
	d.changeLeader(d.followers()[0])
	d.run.world.Resume(client)
}
