package pubsub

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A shard channel or a tracked key depends on one partition, which changes when the key moves. A cursor learns its
// partition's layout when it starts, and each later layout from its feed. So if an outdated layout has assigned a
// connection to the wrong partition, the actor always finds out and notifies the connection.

// learnLayout notes a committed layout.
func (a *Actor) learnLayout(l ring.Layout) {
	if l.Number > a.layout.Number || a.layout.Count == 0 {
		a.layout, a.progress = l, true
		a.loseMovedChannels(l)
	}
}

// lacksGroups reports whether the map is older than the layout.
func (a *Actor) lacksGroups() bool { return a.layout.Span() > len(a.messages) }

// addGroups creates the cursors of groups that are new in the map. Those groups may have had events already, which the
// connections that depend on all partitions must not miss.
func (a *Actor) addGroups(ctx actors.Context, groups int) {
	for p := len(a.messages); p < groups; p++ {
		messages, changes := &cursor{feed: wire.FeedID{Partition: p}}, &cursor{feed: wire.FeedID{Partition: p, Changes: true}}
		a.messages, a.changes = append(a.messages, messages), append(a.changes, changes)
		a.shardChannels = append(a.shardChannels, 0)
		a.tracking.partitions = append(a.tracking.partitions, new(trackedKeys))
		if a.hasSubscribers() {
			a.use(ctx, messages)
			messages.state, messages.at = following, wire.CursorAfter(0) // from the beginning of the feed
		}
		if len(a.tracking.prefixes.list) > 0 {
			a.use(ctx, changes)
			changes.late = true
		}
	}
}

// reachLayout notes the layout under which the next messages of a cursor were published. That layout may be older than
// the newest one. It still closes the subscribers of the channels that it has moved, because such a channel may have
// moved back since.
func (a *Actor) reachLayout(c *cursor, l ring.Layout) {
	if l.Number > c.layout {
		c.layout = l.Number
		a.learnLayout(l)
		a.loseMovedChannels(l)
	}
}

// loseMovedChannels closes the subscribers of the shard channels that a layout has moved, as Redis does when a slot
// migrates. It does not wait for the old partition's feed, because the new partition's messages would have gaps meanwhile.
func (a *Actor) loseMovedChannels(l ring.Layout) {
	var conns []*Conn
	for _, sub := range a.subscriptions[Shard].list {
		if sub.layout < l.Number && l.Locate(sub.bytes) != sub.partition {
			conns = append(conns, sub.conns.list...)
		}
	}
	a.lose(conns, fmt.Errorf("%w: a shard channel has moved to another partition", ErrLost))
}

// isStaleNotification reports whether a keyspace notification precedes a move that is older than all subscriptions. The
// feeds did not wait for each other at that move, so later events of the key may already have been delivered.
func (a *Actor) isStaleNotification(c *cursor, e *store.Event) bool {
	l := &a.firstLayout
	if c.layout >= l.Number || e.Kind != store.Published {
		return false
	}
	// Until a partition has released a move, the keys that stay there still have events under the layout before it.
	key, ok := notify.KeyOf(e.Name, e.Payload)
	return ok && (c.layout+1 < l.Number || l.Locate(key) != c.feed.Partition)
}

// learnMoves notes the layouts in a batch of changes.
func (a *Actor) learnMoves(events []store.Event) {
	for i := range events {
		if events[i].Kind != store.Moved {
			continue
		}
		if l, ok := ring.DecodeLayout(events[i].Payload); ok {
			a.learnLayout(l)
		}
	}
}
