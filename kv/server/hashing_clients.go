package server

import (
	"maps"
	"sync"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// hashingClients tracks the Go clients of earlier releases, which hash every key because they know no prefix rules. The
// controller removes automatic rules for them. Until then, stores refuse their misplaced keys, and the node holds back
// their scans and subscriptions, which could miss keys without an error.
type hashingClients struct {
	mu      sync.Mutex
	network clientNetwork
	clients map[actors.NodeID]bool
	ruled   bool // the layout may have rules
	lasting bool // an operator has chosen one of them, so waiting does not help
}

const lacksRules = "the cluster has a prefix rule, which this Go client does not support: upgrade the program, or remove the rule " +
	"with 'understudy rules remove'"

// setMap is called with the node's newest map.
func (h *hashingClients) setMap(m ring.Map) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ruled, h.lasting = m.Layout.Rules.Len() > 0 || m.Resize.Rules.Len() > 0, false
	for rule := range m.Rules.All() {
		_, inForce := m.Layout.Rules.Find(rule.Prefix)
		h.lasting = h.lasting || (inForce && !rule.Automatic)
	}
}

// report returns the [wire.NodeStatus.HashingClients], and forgets the clients that have disconnected.
func (h *hashingClients) report() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.clients, func(id actors.NodeID, _ bool) bool { return !h.network.Connected(id) })
	return uint64(len(h.clients))
}

// admit reports whether a message from the network may be delivered.
func (h *hashingClients) admit(from, to actors.Ref, m actors.Message) bool {
	if !wire.IsHashingClient(from) {
		return true
	}
	q, isRequest := m.(message.Request)
	_, follows := m.(wire.Follow)
	if !follows && (!isRequest || to.Name == directoryPeer) {
		return true
	}
	h.mu.Lock()
	if len(h.clients) < maxOldClients {
		h.clients[from.Node] = true
	}
	ruled, lasting := h.ruled, h.lasting
	h.mu.Unlock()
	switch {
	case !ruled || (isRequest && !isScan(q)):
		return true
	case isRequest && lasting:
		h.network.Send(to, from, message.Response{ID: q.ID, Outcome: message.Refused, Body: []byte(lacksRules)})
	case isRequest:
		h.network.Send(to, from, message.Response{ID: q.ID, Outcome: message.Overloaded})
	}
	return false
}

func isScan(q message.Request) bool {
	for kind := range store.KindsIn(q.Body) {
		if kind == store.Scan {
			return q.Read
		}
	}
	return false
}

// explain turns the answer that a key is misplaced into an error, if the client would otherwise retry until its timeout.
// Only that answer proves that no copy of a write has taken effect, so the request itself cannot be refused.
func (h *hashingClients) explain(m actors.Message) actors.Message {
	h.mu.Lock()
	lasting := h.lasting
	h.mu.Unlock()
	r, isResponse := m.(message.Response)
	if !lasting || !isResponse || r.Outcome != message.Done || r.Download != 0 {
		return m
	}
	if reply, err := store.DecodeReply(r.Body); err != nil || reply.Verdict != store.Misplaced {
		return m
	}
	return message.Response{ID: r.ID, Outcome: message.Refused, Body: []byte(lacksRules)}
}

// An explainingTransport passes the messages for hashing clients through [hashingClients.explain].
type explainingTransport struct {
	meteredTransport
	clients *hashingClients
}

// Queue implements hollywood.Transport.
func (t explainingTransport) Queue(from, to actors.Ref, m actors.Message) {
	if wire.IsHashingClient(to) {
		m = t.clients.explain(m)
	}
	t.meteredTransport.Queue(from, to, m)
}
