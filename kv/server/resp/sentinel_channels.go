package resp

import (
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// The subscribers of the Sentinel port are unknown to the hub. So they receive no message of an application, count as no
// receiver, and need no leader. Subscriptions change under the sentinel's mutex, so no event overtakes a confirmation.

// maxEventSubscriptions limits the subscriptions of one connection to the Sentinel port.
const maxEventSubscriptions = 256

// publishEvent sends an event to the subscribers of one port. The caller holds the sentinel's mutex.
func (s *Server) publishEvent(port portKind, channel, payload string) {
	if port == standalonePort {
		if s.config.PubSub != nil {
			s.config.PubSub.PublishLocally(channel, []byte(payload))
		}
		return
	}
	m := pubsub.Message{Channel: []byte(channel), Payload: []byte(payload)}
	for _, c := range s.eventSubscribers() {
		names := &c.subscriptions.names
		if _, subscribed := names[pubsub.Channel][channel]; subscribed {
			m.Kind, m.Pattern = pubsub.Channel, ""
			c.push(push{kind: messagePush, message: m})
		}
		for _, pattern := range slices.Sorted(maps.Keys(names[pubsub.Pattern])) {
			if redis.Match([]byte(pattern), channel) {
				m.Kind, m.Pattern = pubsub.Pattern, pattern
				c.push(push{kind: messagePush, message: m})
			}
		}
	}
}

func (s *Server) eventSubscribers() []*conn {
	return s.findClients(func(c *conn) bool { return c.port == sentinelPort && c.subscriptions.counts() != [3]int{} })
}

// SUBSCRIBE and PSUBSCRIBE at the Sentinel port
func subscribeToEvents(r *request, kind pubsub.Kind) {
	c, s := r.conn, &r.conn.subscriptions
	if problem := checkLengths("name", r.args[1:], MaxNameBytes); problem != "" {
		r.fail(problem)
		return
	}
	names := copyTexts(r.args[1:])
	if s.total()+len(names) > maxEventSubscriptions {
		r.fail(fmt.Sprintf("ERR a connection to the Sentinel port may have %d subscriptions", maxEventSubscriptions))
		return
	}
	needed, before := namesBytes(names), s.keptBytes()
	if !c.account.keep(needed) {
		r.refuse(noMemory)
		return
	}
	r.changeEventSubscriptions(kind, names, true)
	c.account.forget(before + needed - s.keptBytes())
	if c.server.isolated.Load() { // the node may have dismissed its subscribers a moment ago
		r.closeAfter = true
	}
}

// UNSUBSCRIBE and PUNSUBSCRIBE at the Sentinel port
func unsubscribeFromEvents(r *request, kind pubsub.Kind) {
	s, names := &r.conn.subscriptions, copyTexts(r.args[1:])
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(s.names[kind]))
	}
	before := s.keptBytes()
	r.changeEventSubscriptions(kind, names, false)
	r.conn.account.forget(before - s.keptBytes())
}

func (r *request) changeEventSubscriptions(kind pubsub.Kind, names []string, subscribed bool) {
	c, s := r.conn, &r.conn.subscriptions
	c.server.sentinel.mu.Lock()
	defer c.server.sentinel.mu.Unlock()
	confirmations := reply.Writer{RESP3: c.options.resp3}
	for _, name := range names {
		s.set(kind, name, subscribed)
		s.confirm(&confirmations, r.spec, kind, &name)
	}
	if len(names) == 0 {
		s.confirm(&confirmations, r.spec, kind, nil)
	}
	if !c.confirmLeaving(confirmations.Buf) {
		r.refuse(hangUp)
	}
}
