package router

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A linearizable read first goes to the replica on [ActorConfig.ReadsAt], even if that is a follower. It passes through
// the stages of a session read, but has no session. If the follower declines it or takes too long, the same request goes
// to the leader.

// PrefersFollowers reports whether a node should read at its own follower instead of asking the leader. That pays if one
// round trip confirms many reads. When the partitions are spread over more nodes than replicas, each has few of a node's
// reads, and a pipeline needs other nodes anyway.
func PrefersFollowers(m *ring.Map) bool {
	return m.Partitions() <= 1 || len(m.Members) <= len(m.Owners[0])
}

// mayReadAtFollower reports whether the partition has a replica on ReadsAt that is worth asking.
func (p *partition) mayReadAtFollower() bool {
	a := p.actor
	supported := a.maps.current.Level >= store.StandaloneLevel || a.config.ReadsAtAnyLevel
	isWanted := supported && !a.closed && PrefersFollowers(&a.maps.current.Map)
	return isWanted && a.now >= p.followerPausedUntil && slices.Contains(p.owners, ring.NodeID(a.config.ReadsAt))
}

// isFollowerRead reports whether c should be tried at a follower. Scans stay at the leader, which remembers their cursors.
func (p *partition) isFollowerRead(c *Call) bool {
	a := p.actor
	needsLeader := c.write || c.Session != nil || c.Linearizable || c.needsLeader || c.ticket != nil || c.keyless()
	return !needsLeader && p != a.coordinator && p.leader != a.config.ReadsAt && p.mayReadAtFollower() && !a.needsUpload(c)
}

func (p *partition) sendFollowerRead(ctx actors.Context, c *Call) {
	a := p.actor
	c.moveTo(atReplica)
	if q, ok := p.nextCopy(c, a.config.ReadsAt); ok {
		q.AtFollower = true
		a.timers.set(&c.attempt.timer, followerTimer{c}, a.now+a.config.Silence)
		ctx.Send(actors.Ref{Node: a.config.ReadsAt, Name: p.peer}, q)
	}
}

// leaveFollower sends a read to the leader. A read for confirmations fails instead, because it is about the follower.
func (p *partition) leaveFollower(c *Call) {
	if c.kind == confirmationRead {
		p.actor.finish(c, c.newError(Unavailable, errNoReplica))
		return
	}
	c.moveTo(resending)
	c.attempt, c.download, c.needsLeader = nil, nil, true
	p.markDirty()
}

// A followerTimer gives up on a follower that has not answered a read.
type followerTimer struct{ call *Call }

func (t followerTimer) expire(actors.Context) {
	c := t.call
	a, p := c.actor, c.partition
	patience := a.config.Silence
	switch {
	case c.sentAt > c.leftAt: // it is working on a long read, or sending its reply
		patience = a.config.Resend
	case a.followerHeardAt > c.sentAt: // its first notice may be behind other replies, also those of other partitions
		patience = 2 * a.config.Silence
	}
	if due := c.sentAt + patience; due > a.now {
		a.timers.set(&c.attempt.timer, t, due)
		return
	}
	p.followerPausedUntil = a.now + 2*a.config.Resend
	p.leaveFollower(c)
}
