package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A session read is a query with [message.Request.Reached]. Any replica answers it from a state that is closed up to
// that stamp, without a lease or a round of heartbeats. If the state is not closed that far, a leader closes the stamp,
// and a follower sends the client to the leader.
//
// Older releases ignore the stamp and answer linearizably, and the two kinds of read do not fit into one common order.
// So until the log enables session reads, only the leader answers them, from a state that is both closed and confirmed.

// maxHold limits [message.Request.Hold].
const maxHold = 200 * time.Millisecond

// A session that writes is ahead of all followers until their next heartbeat, and ahead of a quiet partition until its next entry. Over
// long distances, that makes its reads slow. A leader that meets such a read announces its closed stamp every announceInterval for announceTime.
const (
	announceInterval = 20 * time.Millisecond
	announceTime     = 5 * time.Second
)

// sessionReads is the state of a peer's session reads.
type sessionReads struct {
	closed raft.Stamp // the last [raft.Output.Closed] whose entries are all applied
	counts message.SessionReads

	announcedAt, announceUntil time.Duration // see [raft.Input.Announce]
}

// keepAnnouncing is called when a session read has been slow because it was ahead of a replica.
func (p *Peer) keepAnnouncing() {
	if p.leadingTerm() != 0 {
		p.sessions.announceUntil = p.input.Now + announceTime
	}
}

// nextAnnouncement returns when the leader's next extra heartbeats are due.
func (p *Peer) nextAnnouncement() time.Duration {
	if due := p.sessions.announcedAt + announceInterval; due < p.sessions.announceUntil && p.leadingTerm() != 0 {
		return due
	}
	return raft.Never
}

// servesSessions reports whether the log has enabled session reads.
func (p *Peer) servesSessions() bool { return p.features.sequential && p.machine.ServesSessions() }

// hasReached reports whether a session at that position may read the applied state.
func (p *Peer) hasReached(position raft.Stamp) bool {
	return position <= max(p.sessions.closed, p.appliedStamp) && !p.status.Damaged && !p.leavesReadsToLeader()
}

// leavesReadsToLeader reports whether this is a follower on a node that is left behind. Its data may be hours old, although
// its leader is available.
func (p *Peer) leavesReadsToLeader() bool {
	self, leader := p.config.Raft.ID, p.status.Leader
	return slices.Contains(p.space.limits.LeftBehind, actors.NodeID(self)) && leader != raft.None && leader != self
}

// recordSessionRead counts the session read that the state machine has just answered, unless it is a probe. It returns its
// [message.Response.Observed].
func (p *Peer) recordSessionRead(isProbe bool) (observed raft.Stamp) {
	switch {
	case isProbe:
	case p.leadingTerm() == 0:
		p.sessions.counts.AsFollower++
	default:
		p.sessions.counts.AsLeader++
	}
	return max(p.machine.Observed(), 1)
}
