package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// MemoryUse reports the [Metered.MemoryBytes] of a peer's state machine to the peer's owner.
type MemoryUse struct {
	Group raft.GroupID
	Bytes int
}

// LeaderInfo reports the group's leader, its term and its voters, as far as the peer knows them, to the peer's owner.
// Leader is raft.None during an election. Voters is empty while the peer knows nothing about its group.
type LeaderInfo struct {
	Group  raft.GroupID
	Leader raft.ID
	Term   raft.Term
	Voters []raft.ID
}

// ClockOffset reports to a peer's owner how far the group leader's wall clock is ahead of this node's monotonic clock.
// This machine's own wall clock may differ.
type ClockOffset struct {
	Ahead time.Duration
	// Applied is the stamp of the last applied entry. After a wrong clock, it may be far ahead of the leader's wall clock.
	Applied raft.Stamp
}

// reportMemory sends the owner a change of the memory use. A half-applied entry does not count, because it may be
// rolled back.
func (p *Peer) reportMemory(ctx actors.Context) {
	if p.config.MemoryStep == 0 || p.halfApplied() {
		return
	}
	if n := p.machine.MemoryBytes(); max(n-p.memoryBytes, p.memoryBytes-n) >= p.config.MemoryStep {
		p.memoryBytes = n
		ctx.Send(p.config.Owner, MemoryUse{p.config.Group, n})
	}
}

// clockTolerance is how far the clock offset may move before it is reported to the owner.
const clockTolerance = 10 * time.Second

// reportClock sends a [ClockOffset] if the last report is outdated.
func (p *Peer) reportClock(ctx actors.Context) {
	offset, last := p.status.ClockOffset, p.clockOffset
	if offset == 0 {
		return
	}
	reported := max(raft.Stamp(max(ctx.Now()+last.Ahead, 0)), last.Applied)
	if (offset-last.Ahead).Abs() > clockTolerance || p.appliedStamp > reported+raft.Stamp(clockTolerance) {
		p.clockOffset = ClockOffset{Ahead: offset, Applied: p.appliedStamp}
		ctx.Send(p.config.Owner, p.clockOffset)
	}
}

// notifyOwner sends the owner what the state machine publishes, and any change of the memory use, the clock offset, the
// leader or the voters. It also logs that a damaged replica has been repaired.
func (p *Peer) notifyOwner(ctx actors.Context) {
	if news := p.machine.Publish(); news != nil {
		ctx.Send(p.config.Owner, news)
	}
	p.reportMemory(ctx)
	s := &p.status
	p.reportClock(ctx)
	if p.reportedDamage && !s.Damaged {
		p.reportedDamage = false
		ctx.Log().Warn("replica has been repaired and can vote again", p.config.Label)
	}
	sameLeader := s.Leader == p.leaderInfo.Leader && (s.Leader == raft.None || s.Vote.Term == p.leaderInfo.Term)
	if !sameLeader || !slices.Equal(s.Configuration.Voters, p.leaderInfo.Voters) {
		p.leaderInfo = LeaderInfo{Group: p.config.Group, Leader: s.Leader, Term: s.Vote.Term, Voters: s.Configuration.Voters}
		ctx.Send(p.config.Owner, p.leaderInfo)
	}
}

// statusResponse describes the replica. A replica that is not running reports no role and no leader.
func (p *Peer) statusResponse(query string, now time.Duration) message.Status {
	s := message.Status{Group: p.config.Group, Raft: raft.Status{ID: p.config.Raft.ID, Delivered: p.applied}, Stopped: p.stopReason}
	s.Comparison = p.comparisonStatus(now)
	if p.replica != nil {
		s.Raft, s.Summary = p.status, p.machine.Summary()
		s.Raft.Refused += p.ignored
		s.SessionReads, s.Locks = p.sessions.counts, p.locks.status(now)
		s.Waits = p.waiting.meter.Read(now)
		s.Calls, s.CallRate = p.calls.read(p.machine.Calls(), now)
		s.Work, s.Mirrors = p.machine.Work(), p.mirrorStatus()
		s.Raft.Delivered, s.Summary.Scope = p.applied, p.eviction.scope
	}
	switch {
	case p.stopReason != "":
		s.Raft.Role, s.Raft.Leader, s.Raft.TransferTarget = 0, raft.None, raft.None
	case p.replica == nil:
		s.Stopped = message.Restoring
	default:
		s.CatchUp = p.catchUpStatus()
	}
	if s.Raft.Role == raft.Leader {
		s.Report, s.CommitWait = p.machine.Report(query, now), p.reportedCommitWait(now)
		s.Outage = p.outage.length(now)
	}
	return s
}
