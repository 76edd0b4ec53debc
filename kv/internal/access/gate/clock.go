package gate

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A leader stamps an entry above any stamp that a request names, and stamps never go back. A stamp in the future would make all
// write sessions expire. So a user's stamp passes only if it is about the cluster's time, or if a node has reported such a stamp.
// Otherwise the client has to retry, and the gate asks the other nodes meanwhile.

const (
	// clockSlack covers the gaps that a few elections leave in the stamps.
	clockSlack = 2 * time.Duration(raft.TermStampGap)
	// reportLifetime is how long a reported stamp counts. Stamps that are ahead slow down until the time has caught up.
	reportLifetime = time.Minute
	// Two time polls are at least pollInterval apart, and further by groupInterval for each partition.
	pollInterval, groupInterval = 50 * time.Millisecond, time.Millisecond
)

// A clock holds the differences between stamps and [Config.Now]. No slack is added to a reported stamp, because the user may have
// caused that stamp, and could then advance the clock step by step.
type clock struct {
	wallOffset, reportedOffset time.Duration
	reportEnds, nextPoll       time.Duration
}

// SetTime reports the wall-clock time on which the majority of a group agrees.
func (g *Gate) SetTime(wall raft.Stamp) {
	now := g.config.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clock.wallOffset = time.Duration(wall) - now
}

// learn records a stamp that a node has reported.
func (g *Gate) learn(stamp raft.Stamp) {
	now := g.config.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if c, offset := &g.clock, time.Duration(stamp)-now; offset > c.reportedOffset || now >= c.reportEnds {
		c.reportedOffset, c.reportEnds = offset, now+reportLifetime
	}
}

// isPlausible reports whether a user may name a stamp. If not, it may start a time poll.
func (g *Gate) isPlausible(stamp raft.Stamp) bool {
	if stamp == 0 {
		return true
	}
	now := g.config.Now()
	g.mu.Lock()
	c, view := &g.clock, g.view
	offset := c.wallOffset + clockSlack
	if now < c.reportEnds {
		offset = max(offset, c.reportedOffset)
	}
	isPlausible := stamp <= raft.Stamp(max(now+offset, 0))
	needsPoll := !isPlausible && now >= c.nextPoll
	if needsPoll {
		c.nextPoll = now + pollInterval + time.Duration(len(view.Owners))*groupInterval
	}
	g.mu.Unlock()
	if needsPoll {
		self := actors.Ref{Node: g.config.Self, Name: Name}
		g.config.Deliver(self, self, pollTime{})
	}
	return isPlausible
}

// Name is the name under which a node runs its gate as an actor.
const Name = "gate"

// pollTime makes the gate ask all nodes for their time, and all replicas for their newest stamp.
type pollTime struct{}

// Receive implements [actors.Actor], for time polls and held writes.
func (g *Gate) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case pollTime:
		g.mu.Lock()
		view := g.view
		g.mu.Unlock()
		for _, member := range view.Members {
			ctx.Send(actors.Ref{Node: actors.NodeID(member.ID), Name: wire.Name}, wire.MapRequest{})
		}
		for p := range view.Owners {
			for _, id := range view.Holders(p) { // any replica answers this session read, without waking its group
				ctx.Send(actors.Ref{Node: actors.NodeID(id), Name: message.PeerName(wire.Group(p))}, message.Request{Read: true, Reached: 1})
			}
		}
	case *heldWrite:
		if !g.advance(ctx, m) {
			g.held.list = append(g.held.list, m)
		}
	case wire.FeedBatch:
		g.notePublished(ctx, m.Feed.Partition, m.First)
	case probeTick:
		g.held.ticking = false
		g.advanceWrites(ctx)
	case wire.ClusterMap:
		g.learn(m.Stamp)
	case message.Response:
		g.learn(m.Stamp)
	}
}
