package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// start restores the state machine from the snapshot that the journal names. Without a snapshot, the replica starts at
// once.
func (p *Peer) start(ctx actors.Context) {
	p.startedAt = ctx.Now() - p.config.Waited
	if p.config.Quarantined.Entry != 0 {
		p.stopForQuarantine(ctx)
		return
	}
	if s := p.config.State.Snapshot; s.Index > 0 {
		p.beginRestore(ctx, restoreInitial, s)
		return
	}
	p.startReplica(ctx)
}

// startReplica creates the replica once the state machine holds its snapshot. The replica counts as having waited for a
// leader since Peer.startedAt, however long the restore took, because any lease that it granted began before then.
func (p *Peer) startReplica(ctx actors.Context) {
	s := p.config.State
	if s.Snapshot.Index > 0 { // a crash may have left older snapshots
		ctx.Send(p.config.Snapshots, snapshot.Keep{Group: p.config.Group, Index: s.Snapshot.Index, Term: s.Snapshot.Term})
	}
	p.reportedDamage = s.Damaged
	if s.Damaged {
		ctx.Mark(markBeginsDamaged)
		ctx.Log().Error("replica data on disk is corrupt or missing; the replica cannot vote until it has been repaired",
			p.config.Label)
	}
	p.ctx = ctx
	p.replica = raft.New(p.config.Raft, s, p.startedAt, p.rand)
	p.ctx = nil
	p.status, p.memberTable.current = p.replica.Status(), false
	p.comparison.replayedIndex, p.comparison.replayedTerm = p.status.Last, p.status.LastTerm
	p.space.recovered = p.replica.BytesAfter(s.Snapshot.Index)
	// The replica owns the state now. The last saved vote and floor stay here, in case the replica is erased.
	p.config.State = raft.State{Vote: s.Vote, Floor: s.Floor}
}

// running reports whether the replica takes part in its group. It does not during its initial restore, or after it has
// stopped.
func (p *Peer) running() bool { return p.replica != nil && p.stopReason == "" && p.panicked == nil }

// stop shuts the replica down until its process restarts. Its state is neither read nor sent to other replicas, which
// elect another leader.
func (p *Peer) stop(ctx actors.Context, why string) {
	ctx.Log().Error("replica stopped", p.config.Label, "why", why)
	p.shutDown(ctx, why)
	// The node's other replicas must not wait for memory or journal space that this replica will never free or use.
	ctx.Send(p.config.Owner, EvictableMemory{Group: p.config.Group, Stopped: true})
	if told := p.memory.told; told.NeedsReplaced || told.ArchiveFrom != 0 {
		ctx.Send(p.config.Journal, journal.Release{Group: p.config.Group, UpTo: told.UpTo})
	}
}

// shutDown ends all work of a replica that has stopped or was removed, and answers its requests.
func (p *Peer) shutDown(ctx actors.Context, why string) {
	p.stopReason = why
	p.abortCapture(ctx)
	p.cancelDigest()
	p.cancelJob()
	p.restore, p.downloads, p.readers.dropped = restore{}, nil, nil
	p.input, p.archive = raft.Input{}, archiveState{}
	p.closeWaitlist(ctx)
	p.closeMirrors(ctx)
	p.abandonWaiting(ctx)
	p.failPending(ctx)
	p.releaseWork(ctx)
	p.reportDiskUse(ctx)
	p.requestPermit(ctx)
	p.meterWaits(ctx.Now())
	p.reportLogMemory(ctx)
	p.wakeOthers(ctx)
	if p.leaderInfo.Leader != raft.None {
		p.leaderInfo.Leader = raft.None
		ctx.Send(p.config.Owner, p.leaderInfo)
	}
}

// wakeOthers ends the quiescence of a group whose leader has stopped. The followers would otherwise keep relying on the
// leader's node, which still sends heartbeats. It sends them a refused vote, which is harmless because this replica
// votes for none of them.
func (p *Peer) wakeOthers(ctx actors.Context) {
	if p.status.Role != raft.Leader {
		return
	}
	for _, id := range p.status.Configuration.Members() {
		if self := p.config.Raft.ID; id != self {
			p.send(ctx, []raft.Message{{Kind: raft.RefuseVote, From: self, To: id, Term: p.status.Vote.Term}})
		}
	}
}
