package gate

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// Subscribers hold a message back until they have the messages that its [store.Command.After] names. A position without a message
// would stop them all, and two positions could wait for each other. So a user's write passes only once each of those partitions is
// known to have published at or after the position. Otherwise the gate holds the write, and asks the partition's replicas.

const (
	// probeInterval separates two questions about a partition. A round may reply before its messages are in the feeds.
	probeInterval = 5 * time.Millisecond
	// maxHoldTime is how long a write is held before the client has to retry.
	maxHoldTime = 250 * time.Millisecond
	// A user's held writes may take maxHeldBytes, plus one write. Each counts as at least minHeldBytes.
	maxHeldBytes, minHeldBytes = 8 << 20, 8 << 10
)

// A heldWrite is a permitted request whose positions are not verified yet.
type heldWrite struct {
	from, to actors.Ref
	request  message.Request
	after    []store.MessagePosition
	account  *account
	deadline time.Duration
}

func (*heldWrite) String() string { return "HeldWrite" }

func (w *heldWrite) bytes() int { return max(len(w.request.Body), minHeldBytes) }

// heldWrites belongs to the gate's actor.
type heldWrites struct {
	list    []*heldWrite
	asked   map[int]bool // the partitions with a question under way
	ticking bool
}

type probeTick struct{}

// unverified removes the positions that are known to have a message.
func (g *Gate) unverified(positions []store.MessagePosition) []store.MessagePosition {
	if len(positions) == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(positions, func(at store.MessagePosition) bool { return raft.Stamp(at.Stamp) <= g.published[at.Partition] })
}

// hold passes a write to the gate's actor, unless its user has too many there.
func (g *Gate) hold(w *heldWrite) {
	w.deadline = g.config.Now() + maxHoldTime
	g.mu.Lock()
	exists := w.after[len(w.after)-1].Partition < len(g.view.Owners) // the positions are sorted
	mayWait := exists && w.account.heldBytes < maxHeldBytes
	if mayWait {
		w.account.heldBytes += w.bytes()
	}
	g.mu.Unlock()
	if !mayWait {
		g.postpone(w)
		return
	}
	self := actors.Ref{Node: g.config.Self, Name: Name}
	g.config.Deliver(self, self, w)
}

func (g *Gate) postpone(w *heldWrite) {
	g.config.Reply(w.to, w.from, message.Response{ID: w.request.ID, Target: w.request.Target, Outcome: message.Overloaded})
}

// notePublished handles the answer to a [wire.Follow.Probe].
func (g *Gate) notePublished(ctx actors.Context, partition int, stamp raft.Stamp) {
	g.mu.Lock()
	isNew := stamp > g.published[partition]
	if isNew {
		g.published[partition] = stamp
	}
	g.mu.Unlock()
	if isNew {
		delete(g.held.asked, partition)
		g.advanceWrites(ctx)
	}
}

func (g *Gate) advanceWrites(ctx actors.Context) {
	g.held.list = slices.DeleteFunc(g.held.list, func(w *heldWrite) bool { return g.advance(ctx, w) })
}

// advance delivers a write, answers it, or asks about its positions. It reports whether the gate is done with the write.
func (g *Gate) advance(ctx actors.Context, w *heldWrite) (done bool) {
	w.after = g.unverified(w.after)
	switch {
	case len(w.after) == 0:
		g.config.Deliver(w.from, w.to, w.request)
	case g.config.Now() >= w.deadline:
		g.postpone(w)
	default:
		g.probe(ctx, w.after)
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	w.account.heldBytes -= w.bytes()
	return true
}

func (g *Gate) probe(ctx actors.Context, positions []store.MessagePosition) {
	g.mu.Lock()
	view := g.view
	g.mu.Unlock()
	if !g.held.ticking {
		g.held.ticking, g.held.asked = true, map[int]bool{}
		ctx.After(probeInterval, probeTick{})
	}
	for _, at := range positions {
		if g.held.asked[at.Partition] {
			continue
		}
		g.held.asked[at.Partition] = true
		for _, id := range view.Holders(at.Partition) {
			ctx.Send(actors.Ref{Node: actors.NodeID(id), Name: wire.FeedName}, wire.Follow{Feed: wire.FeedID{Partition: at.Partition}, Probe: true})
		}
	}
}
