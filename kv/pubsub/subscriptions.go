package pubsub

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
)

// subscriptions maps names to connections, and lists both in an order that is the same in every run.
type subscriptions struct {
	byName map[string]*subscription
	list   []*subscription
}

type subscription struct {
	name  string
	bytes []byte // the name as bytes
	conns members[*Conn]
	index int // the position in subscriptions.list

	// For a shard channel, partition is its partition under the layout whose number is layout.
	partition int
	layout    uint64
}

// add subscribes c to a name, and reports whether it is the first subscriber. c must not be subscribed to the name yet.
func (s *subscriptions) add(name string, c *Conn, by scale.Percent) (first bool) {
	sub := s.byName[name]
	if sub == nil {
		if s.byName == nil {
			s.byName = map[string]*subscription{}
		}
		sub = &subscription{name: name, bytes: []byte(name), index: len(s.list)}
		s.byName[name], s.list = sub, append(s.list, sub)
	}
	sub.conns.add(c, by)
	return len(sub.conns.list) == 1
}

// remove unsubscribes c from a name, and reports whether it was the last subscriber. c must be subscribed to the name.
func (s *subscriptions) remove(name string, c *Conn) (last bool) {
	sub := s.byName[name]
	sub.conns.remove(c)
	if len(sub.conns.list) > 0 {
		return false
	}
	end := len(s.list) - 1
	s.list[sub.index], s.list[end].index = s.list[end], sub.index
	s.list = slices.Delete(s.list, end, end+1)
	delete(s.byName, name)
	return true
}

// conns returns each connection once for each of its subscriptions.
func (s *subscriptions) conns() (conns []*Conn) {
	for _, sub := range s.list {
		conns = append(conns, sub.conns.list...)
	}
	return conns
}

func (a *Actor) subscribe(c *Conn, k Kind, name string) {
	if _, known := c.names[k][name]; known {
		return
	}
	if c.names[k] == nil {
		c.names[k] = map[string]uint64{}
	}
	c.names[k][name] = a.layout.Number
	a.retainTopic(k, name)
	if !a.hasSubscribers() {
		a.firstLayout = a.layout
	}
	if a.subscriptions[k].add(name, c, a.config.Scale) && k == Shard {
		sub := a.subscriptions[k].byName[name]
		sub.partition, sub.layout = a.partitionOf(name), a.layout.Number
		a.shardChannels[sub.partition]++
	}
}

func (a *Actor) unsubscribe(c *Conn, k Kind, name string) {
	if _, known := c.names[k][name]; !known {
		return
	}
	delete(c.names[k], name)
	a.releaseTopic(k, name)
	partition := a.subscriptions[k].byName[name].partition
	if a.subscriptions[k].remove(name, c) && k == Shard {
		a.shardChannels[partition]--
	}
}

// hasSubscribers reports whether any connection subscribes to a channel or a pattern.
func (a *Actor) hasSubscribers() bool {
	return len(a.subscriptions[Channel].list)+len(a.subscriptions[Pattern].list) > 0
}

// needsMessages reports whether any connection subscribes to messages that a partition can have.
func (a *Actor) needsMessages(partition int) bool {
	return a.hasSubscribers() || a.shardChannels[partition] > 0
}

// loseSubscribers ends the connections that subscribe to a channel or a pattern.
func (a *Actor) loseSubscribers(err error) {
	a.lose(append(a.subscriptions[Channel].conns(), a.subscriptions[Pattern].conns()...), err)
}

// loseShardSubscribers ends the connections that subscribe to a shard channel of a partition.
func (a *Actor) loseShardSubscribers(partition int, err error) {
	if a.shardChannels[partition] == 0 {
		return
	}
	var conns []*Conn
	for _, sub := range a.subscriptions[Shard].list {
		if sub.partition == partition {
			conns = append(conns, sub.conns.list...)
		}
	}
	a.lose(conns, err)
}

// deliver passes a message to its subscribers, and returns their number. It skips a shard message for a subscriber that
// subscribed under a later layout. Such a message is older than the subscription, and the messages that follow it may
// be in a feed that the actor does not follow.
func (a *Actor) deliver(c *cursor, e *store.Event) (receivers uint64) {
	if a.isStaleNotification(c, e) {
		return 0
	}
	if e.Kind != store.ShardPublished {
		return a.deliverToChannel(e.Name, Message{Payload: e.Payload, LoggedBy: c.loggedBy})
	}
	sub := a.subscriptions[Shard].byName[e.Name]
	if sub == nil {
		return 0
	}
	for _, conn := range sub.conns.list {
		if conn.names[Shard][e.Name] <= c.layout {
			conn.deliver(Message{Kind: Shard, Channel: sub.bytes, Payload: e.Payload})
			receivers++
		}
	}
	return receivers
}

// deliverToChannel passes a message to the subscribers of its channel and of all matching patterns, and returns their
// number.
func (a *Actor) deliverToChannel(channel string, m Message) (receivers uint64) {
	if sub := a.subscriptions[Channel].byName[channel]; sub != nil {
		m.Kind, m.Channel = Channel, sub.bytes
		receivers += sub.deliver(m)
	}
	if notify.IsGapChannel(channel) {
		return receivers
	}
	for _, sub := range a.subscriptions[Pattern].list {
		if redis.Match(sub.bytes, channel) {
			m.Kind, m.Pattern, m.Channel = Pattern, sub.name, []byte(channel)
			receivers += sub.deliver(m)
		}
	}
	return receivers
}

func (s *subscription) deliver(m Message) uint64 {
	for _, c := range s.conns.list {
		c.deliver(m)
	}
	return uint64(len(s.conns.list))
}

func (c *Conn) deliver(m Message) {
	c.hub.announce()
	if c.hub.notify == nil {
		c.receiver.Message(m) // without the cost of a closure
	} else {
		c.notifyMessage(m)
	}
}

func (c *Conn) notifyMessage(m Message) { c.hub.notify(func() { c.receiver.Message(m) }) }
