package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A leader delays commands while its capture keeps too much memory alive. On a slow disk, that can last for many seconds,
// although the followers could commit without it. Such a leader hands over, but only once per capture, because the other
// disks may be just as slow.
const (
	// holdPatience is for how many election timeouts a capture, a compaction or a load may delay all commands.
	holdPatience = 2
	// leastHeldPieces is how many pieces a disk that is not slow writes in that time.
	leastHeldPieces = 16
)

// A captureHold is a period in which a capture has no memory for commands.
type captureHold struct {
	since  time.Duration // zero outside such a period
	pieces int           // capture.pieces at that time
}

// handOverIfHeld starts a leadership transfer if commands wait for a capture that hardly advances.
func (p *Peer) handOverIfHeld(ctx actors.Context) {
	c := p.capture.current
	if c == nil || c.handedOver {
		return
	}
	now := ctx.Now()
	switch {
	case p.leadingTerm() == 0 || p.captureExcess() == 0:
		c.hold = captureHold{}
	case c.hold.since == 0 || c.pieces-c.hold.pieces >= leastHeldPieces:
		c.hold = captureHold{since: now, pieces: c.pieces}
	case now-c.hold.since >= holdPatience*p.config.Raft.ElectionTimeout && p.waiting.has(logMemoryGate) && p.input.Transfer == raft.None:
		ctx.Mark(markHeldByCapture)
		p.input.Transfer, c.handedOver = raft.Anyone, true
	}
}

// handOverIfCompacting starts a leadership transfer if commands keep waiting for this node to free disk space, while the other
// voters have space. If all nodes compact at once, another leader would gain nothing.
func (p *Peer) handOverIfCompacting(ctx actors.Context) {
	s, now := &p.space, ctx.Now()
	switch {
	case !s.limits.Hold || p.leadingTerm() == 0:
		s.heldSince = 0
	case s.heldSince == 0:
		s.heldSince = now
	case now-s.heldSince < holdPatience*p.config.Raft.ElectionTimeout || !p.waiting.has(diskSpaceGate):
	case p.input.Transfer == raft.None && p.othersHaveSpace():
		ctx.Mark(markHeldByCompaction)
		p.input.Transfer, s.heldSince = raft.Anyone, now
	}
}

// handOverIfLoadStalls starts a leadership transfer if the leader cannot apply committed entries, because its journal does not
// return their data. The journal may still store entries, as it does when the process cannot open files.
func (p *Peer) handOverIfLoadStalls(ctx actors.Context) {
	if !p.loads.forBacklog || p.leadingTerm() == 0 || p.input.Transfer != raft.None {
		return
	}
	if waited := ctx.Now() - max(p.loads.since, p.leadingSince); waited >= holdPatience*p.config.Raft.ElectionTimeout {
		ctx.Mark(markHeldByLoad)
		p.input.Transfer, p.loads.since = raft.Anyone, ctx.Now()
	}
}

// othersHaveSpace reports whether the other voters form a majority, and none of them is full or is reclaiming disk space.
func (p *Peer) othersHaveSpace() bool {
	limits, voters := &p.space.limits, p.status.Configuration.Voters
	isOtherVoter := func(n actors.NodeID) bool {
		return raft.ID(n) != p.config.Raft.ID && slices.Contains(voters, raft.ID(n))
	}
	isOtherDisk := func(d FullDisk) bool { return isOtherVoter(d.Node) }
	return len(voters) > 2 && !slices.ContainsFunc(limits.Reclaiming, isOtherVoter) && !slices.ContainsFunc(limits.Full, isOtherDisk)
}
