package resp

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
)

// With [Config.StrictCluster], each subscriber counts at one server, and each keyspace notification comes from one master.

// countsSubscriber reports whether a subscriber of this node counts at the connection's port. Some libraries add up masters and
// replicas. They do not know the standalone port, so its subscribers count at the Redis port.
func (c *conn) countsSubscriber(subscriber pubsub.Receiver) bool {
	other, isConn := subscriber.(receiver)
	return isConn && (other.conn.port == replicaPort) == (c.port == replicaPort)
}

// countOwnReceivers makes a prepared PUBLISH or SPUBLISH report only the receivers at the connection's port. It counts them before
// the message is sent, because a subscriber may leave as soon as it has the message.
func (r *request) countOwnReceivers(channel []byte) {
	c, receivers := r.conn, 0
	if r.render == nil { // the command has failed
		return
	}
	if c.server.subscribers.Load() > 0 {
		question := pubsub.Question{About: pubsub.Receivers, Names: []string{string(channel)}, Only: c.countsSubscriber}
		if r.spec.Name == "spublish" {
			question.Kind = pubsub.Shard
		}
		if answer, ok := c.awaitAnswer(question); ok {
			receivers = answer.Counts[0]
		}
	}
	r.render = func(w *reply.Writer, r *request) {
		begin := len(w.Buf)
		renderData(w, r)
		if w.Buf[begin] == ':' {
			w.Buf = w.Buf[:begin]
			w.Count(receivers)
		}
	}
}

// locateShardChannels returns the error if SSUBSCRIBE belongs elsewhere. As in Redis, any node that replicates the slot serves it.
// Libraries rely on that when they subscribe again at a former master, and some ignore the error.
func (r *request) locateShardChannels() (problem string) {
	c := r.conn
	var at location
	for _, channel := range r.args[1:] {
		if problem = c.include(&at, ring.Slot(channel)); problem != "" {
			return problem
		}
	}
	m := c.server.slotMap()
	leader, known := leaderOf(m, at.slot)
	if !known || leader.ID == c.shardMaster(m) || m.Owns(c.server.config.Self, m.Partition(at.slot)) {
		return ""
	}
	return c.redirect(at.slot, r.spec)
}

// hasSlots reports whether the connection's port serves any slot, other than as a standby.
func (c *conn) hasSlots() bool {
	m := c.server.slotMap()
	return !c.atStandby(m) && slices.Contains(m.Leaders, c.shardMaster(m))
}

// isForeignEvent reports whether a message is a keyspace notification that another shard delivers. Nodes learn of a new leader at
// different times, so the former leader continues for a moment with the events that may be its own. A master that has lost all its
// slots continues for good, as it would as a replica in Redis.
func (r receiver) isForeignEvent(message *pubsub.Message) bool {
	key, isEvent := notify.KeyOf(string(message.Channel), message.Payload)
	if !isEvent || message.Kind == pubsub.Shard {
		return false
	}
	s := r.conn.server
	m, slot := s.slotMap(), ring.Slot(key)
	leader, known := leaderOf(m, slot)
	own := r.conn.shardMaster(m)
	if !known || leader.ID == own {
		return false
	}
	change := s.leaders.record(m).changes[m.Partition(slot)]
	hasJustMoved := change.from == own && change.isRecent() && ring.NodeID(message.LoggedBy) != leader.ID
	isDemoted := r.hadSlots && !r.conn.hasSlots() && m.Owns(s.config.Self, m.Partition(slot))
	return !hasJustMoved && !isDemoted
}
