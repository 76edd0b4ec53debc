package pubsub

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Routers and the coordinator ask a node to count audiences for their scripts. A node that has missed the deadline of such
// a census is late. It is still asked, but not waited for until it answers again, so a failed node delays scripts only once.

// countEverywhere begins a census for a [wire.ClusterAudiences] request.
func (a *Actor) countEverywhere(ctx actors.Context, from actors.Ref, q wire.CensusRequest) {
	c := &census{Question: Question{About: Counts, Names: q.Names}, asker: from, askerID: q.ID}
	a.beginCensus(ctx, c)
}

func (c *census) isForScripts() bool { return c.asker != actors.Ref{} }

// answerAsker sends the answer of a census for scripts, and notes the nodes that have not answered.
func (a *Actor) answerAsker(ctx actors.Context, c *census) {
	for _, node := range c.awaited {
		if !slices.Contains(a.late, node) {
			a.late = append(a.late, node)
		}
	}
	m := wire.Census{ID: c.askerID, Counts: make([]uint64, len(c.answer.Counts))}
	for i, count := range c.answer.Counts {
		m.Counts[i] = uint64(count)
	}
	ctx.Send(c.asker, m)
}

// sizeOf returns how many of this actor's subscriptions belong to an audience.
func (a *Actor) sizeOf(audience store.Audience) uint64 {
	kind, channel := audience.Split()
	switch kind {
	case store.ShardReceivers:
		return a.countReceivers(Shard, channel, nil)
	case store.ChannelReceivers:
		return a.countReceivers(Channel, channel, nil)
	}
	return a.subscriptions[Channel].byName[channel].count(nil)
}

// countReceivers returns how many of the selected subscriptions would receive a message.
func (a *Actor) countReceivers(kind Kind, channel string, only func(Receiver) bool) uint64 {
	size := a.subscriptions[kind].byName[channel].count(only)
	if kind != Channel {
		return size
	}
	for _, sub := range a.subscriptions[Pattern].list {
		if redis.Match(sub.bytes, channel) {
			size += sub.count(only)
		}
	}
	return size
}

// probeLateNodes sends the late nodes an empty question, so that the first script after their return counts their
// subscribers. It forgets the nodes that a census no longer asks.
func (a *Actor) probeLateNodes(ctx actors.Context) {
	a.late = slices.DeleteFunc(a.late, func(node actors.NodeID) bool {
		isAsked := func(m ring.Member) bool { return actors.NodeID(m.ID) == node && !m.Down }
		return !slices.ContainsFunc(a.clusterMap.Members, isAsked)
	})
	for _, node := range a.late {
		ctx.Send(actors.Ref{Node: node, Name: Name}, wire.CensusRequest{Kind: wire.NodeAudiences})
		a.askForMap(ctx, mapInterval)
	}
}
