package server

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// oldClients tracks the Go clients of earlier releases, which keep the partition count of their first map. Stores refuse
// the keys that such a client sends to the wrong partition. They cannot tell that a command about all keys was sent to
// too few partitions, so the node refuses those commands.
type oldClients struct {
	network clientNetwork
	log     *slog.Logger

	anyStale atomic.Bool // lets all other messages pass without the mutex

	mu      sync.Mutex
	count   int  // the partition count in the node's map
	moving  bool // keys may be moving
	clients map[actors.NodeID]*oldClient
}

// A clientNetwork is what oldClients needs of a transport.
type clientNetwork interface {
	Connected(client actors.NodeID) bool
	Send(from, to actors.Ref, m actors.Message)
}

type oldClient struct {
	count  int // the partition count when it first asked for the map
	warned bool
}

// maxOldClients is the number of clients above which those without a connection are forgotten.
const maxOldClients = 1 << 15

// setMap takes the node's newest map. A forced change counts from its request, because the map with which keys begin to
// move may arrive after the first move.
func (o *oldClients) setMap(m ring.Map) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.count, o.moving = m.Partitions(), m.Resizing() && (m.Resize.Epoch != 0 || m.Resize.Forced)
	stale := false
	for _, c := range o.clients {
		stale = stale || o.isStale(c)
	}
	o.anyStale.Store(stale)
}

func (o *oldClients) isStale(c *oldClient) bool { return o.moving || c.count != o.count }

// connected returns the [wire.NodeStatus.OldClients].
func (o *oldClients) connected() (n uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range o.clients {
		if o.network.Connected(id) {
			n++
		}
	}
	return n
}

// admit reports whether a message from the network may be delivered.
func (o *oldClients) admit(from, to actors.Ref, m actors.Message) bool {
	if !from.Node.IsClient() {
		return true
	}
	switch m := m.(type) {
	case wire.MapRequest:
		if !m.FollowsCount {
			o.add(from.Node)
		}
	case wire.Follow: // it would miss the messages of other partitions without noticing
		return !o.refuses(from.Node)
	case message.Request:
		toStore := to.Name != wire.CoordinatorName && to.Name != directoryPeer
		return !toStore || !o.refuses(from.Node) || o.admitStale(from, to, m)
	}
	return true
}

var directoryPeer = message.PeerName(wire.DirectoryGroup)

// admitStale judges a request of a client with an outdated count. A refused write gets no answer, because an earlier
// copy of it may have taken effect.
func (o *oldClients) admitStale(from, to actors.Ref, q message.Request) bool {
	c, err := kv.DecodeCommand(q.Body)
	if err != nil || !slices.ContainsFunc(c.Ops, isAboutAllKeys) {
		return true
	}
	if !c.IsWrite() {
		o.network.Send(to, from, message.Response{ID: q.ID, Outcome: message.Refused})
	}
	return false
}

func isAboutAllKeys(o kv.Op) bool {
	return o.Kind == kv.Size || o.Kind == kv.Scan || o.Kind == kv.Clear || o.Kind == kv.RandomKey || o.Kind == kv.Swap
}

func (o *oldClients) add(id actors.NodeID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clients[id] != nil {
		return
	}
	if len(o.clients) >= maxOldClients {
		maps.DeleteFunc(o.clients, func(id actors.NodeID, _ *oldClient) bool { return !o.network.Connected(id) })
	}
	o.clients[id] = &oldClient{count: o.count}
	if o.moving {
		o.anyStale.Store(true)
	}
}

// refuses reports whether a client has an outdated count, and logs that once.
func (o *oldClients) refuses(id actors.NodeID) bool {
	if !o.anyStale.Load() {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.clients[id]
	if c == nil || !o.isStale(c) {
		return false
	}
	if !c.warned {
		c.warned = true
		o.log.Warn("a Go client of an earlier release cannot follow the change of the partition count: restart or upgrade that program",
			"client", id)
	}
	return true
}
