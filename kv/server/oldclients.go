package server

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// oldClients tracks the Go clients of earlier releases, which keep the partition count of their first map. Stores refuse
// the keys that such a client sends to the wrong partition. They cannot detect that a command about all keys was sent to
// too few partitions, so the node refuses those commands if the client is stale: some node has seen it under another count.
type oldClients struct {
	log *slog.Logger

	mu         sync.Mutex
	network    clientNetwork
	askMembers func() map[ring.NodeID]wire.NodeStatus // nil until the node can do that
	count      int                                    // the partition count in the node's map
	moving     bool                                   // keys may be moving
	moved      bool                                   // the count has changed before
	clients    map[actors.NodeID]*oldClient
}

// A clientNetwork is the part of the transport that oldClients uses.
type clientNetwork interface {
	Connected(client actors.NodeID) bool
	Send(from, to actors.Ref, m actors.Message)
}

type oldClient struct {
	count  int // the partition count at its first message
	stage  clientStage
	warned bool
}

// A clientStage says whether an old client is known to have started under another partition count, before this node
// first saw it.
type clientStage uint8

const (
	unchecked clientStage = iota
	checking              // the other nodes are being asked
	notStaleElsewhere
	staleElsewhere
)

// maxOldClients is the number of clients above which those without a connection are forgotten.
const maxOldClients = 1 << 15

var directoryPeer = message.PeerName(wire.DirectoryGroup)

func newOldClients(m ring.Map, log *slog.Logger) *oldClients {
	o := &oldClients{log: log, clients: map[actors.NodeID]*oldClient{}}
	o.setMap(m)
	return o
}

// setMap is called with the node's newest map. A forced change counts as soon as it is requested, because the map that
// starts the key moves may arrive after the first move.
func (o *oldClients) setMap(m ring.Map) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.count, o.moved = m.Partitions(), m.Layout.Number > 0
	o.moving = m.Resizing() && !m.ChangingRules() && (m.Resize.Epoch != 0 || m.Resize.Forced)
}

func (o *oldClients) setAskMembers(askMembers func() map[ring.NodeID]wire.NodeStatus) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.askMembers = askMembers
}

// report returns the [wire.NodeStatus.OldClients] and [wire.NodeStatus.StaleClients]. If there are too many stale
// clients, it lists the connected ones first.
func (o *oldClients) report() (connected uint64, stale []uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var gone []uint64
	for id, c := range o.clients {
		list := &gone
		if o.network.Connected(id) {
			connected, list = connected+1, &stale
		}
		if c.count != o.count || c.stage == staleElsewhere {
			*list = append(*list, uint64(id))
		}
	}
	stale = append(stale, gone[:min(len(gone), maxGoneClients)]...)
	return connected, stale[:min(len(stale), wire.MaxStaleClients)]
}

// maxGoneClients is how many stale clients without a connection a status lists. Most of them have exited.
const maxGoneClients = 128

// admit reports whether a message from the network may be delivered.
func (o *oldClients) admit(from, to actors.Ref, m actors.Message) bool {
	if !wire.IsOldClient(from.Node) {
		return true
	}
	outcome := o.judge(from.Node, needsCount(to, m))
	// A refused write gets no answer, because an earlier copy of it may have taken effect.
	if q, isRequest := m.(message.Request); isRequest && (outcome == message.Overloaded || (outcome == message.Refused && q.Read)) {
		response := message.Response{ID: q.ID, Outcome: outcome}
		if outcome == message.Refused {
			response.Body = []byte("the cluster's partition count has changed: restart or upgrade this program")
		}
		o.network.Send(to, from, response)
	}
	return outcome == message.Done
}

// needsCount reports whether a message has the right effect only if its sender has the current partition count.
func needsCount(to actors.Ref, m actors.Message) bool {
	switch m := m.(type) {
	case wire.Follow:
		return true
	case message.Request:
		if to.Name == wire.CoordinatorName || to.Name == directoryPeer {
			return false
		}
		c, _ := store.DecodeCommand(m.Body)
		return slices.ContainsFunc(c.Ops, func(o store.Op) bool {
			return o.Kind == store.Size || o.Kind == store.Scan || o.Kind == store.Clear || o.Kind == store.RandomKey || o.Kind == store.Swap
		})
	}
	return false
}

// judge records that a client has sent a message. It returns Done if the message may be delivered, Refused if the
// client is stale, and Overloaded while that is unknown.
func (o *oldClients) judge(id actors.NodeID, needsCount bool) message.Outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.clients[id]
	if c == nil {
		c = o.add(id)
	}
	switch {
	case !needsCount:
		return message.Done
	case o.moving || c.count != o.count || c.stage == staleElsewhere:
		if !c.warned {
			c.warned = true
			o.log.Warn("a Go client of an earlier release cannot follow the change of the partition count: restart or upgrade that program",
				"client", id)
		}
		return message.Refused
	case c.stage == notStaleElsewhere:
		return message.Done
	case c.stage == unchecked && o.askMembers != nil:
		c.stage = checking
		go o.check(id, c, o.askMembers)
	}
	return message.Overloaded
}

func (o *oldClients) add(id actors.NodeID) *oldClient {
	if len(o.clients) >= maxOldClients {
		maps.DeleteFunc(o.clients, func(id actors.NodeID, _ *oldClient) bool { return !o.network.Connected(id) })
	}
	c := &oldClient{count: o.count}
	if !o.moved {
		c.stage = notStaleElsewhere
	}
	o.clients[id] = c
	return c
}

// check asks the other nodes whether they have seen a client under another count.
func (o *oldClients) check(id actors.NodeID, c *oldClient, askMembers func() map[ring.NodeID]wire.NodeStatus) {
	stage := notStaleElsewhere
	for _, answer := range askMembers() {
		if slices.Contains(answer.StaleClients, uint64(id)) {
			stage = staleElsewhere
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	c.stage = stage
}
