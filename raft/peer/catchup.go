package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/members"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A follower tracks its catch-up for its leader, which keeps a backlog only while the follower advances, and for operators.
// raft/catchup.go has the leader's rules.

// DropBacklog asks a leader to free the memory of [LogMemory.Backlog]. It calls [raft.Replica.DropBacklog], and reports again.
type DropBacklog struct {
	// Bytes is the report that the owner has acted on. The request is outdated if the backlog has shrunk since.
	Bytes int
}

// catchUpState is what a peer knows about its own catch-up, or as a leader about those of its followers.
type catchUpState struct {
	stage message.CatchUpStage

	// A replica follows the log if it soon applies what its leader has committed. It measures that in rounds.
	roundTarget raft.Index
	roundBegan  time.Duration

	// These fields apply while the replica needs a snapshot.
	offered    raft.SnapshotOffer
	offeredAt  time.Duration
	fetch      snapshot.Progress
	advancedAt time.Duration // when a piece was last written or loaded, or the fetch last had to wait

	// A catch-up is logged from the first offer of a snapshot until the replica follows the log.
	isLogged  bool
	beganAt   time.Duration
	nextLogAt time.Duration

	outrun []raft.ID // the last result of [raft.Replica.Outrun]
}

// These limits are in election timeouts.
const (
	// longestRound is how far behind its leader a replica may be while it counts as following the log.
	longestRound = 2
	// transferPatience is how long a fetch or a load may make no progress before the replica gives up its backlog.
	transferPatience = 30
)

// catchUpLogInterval is the time between two log lines about the progress of a catch-up.
const catchUpLogInterval = 10 * time.Second

// noteOffer records that the replica needs a snapshot. The leader repeats its offer for as long as that lasts.
func (p *Peer) noteOffer(o raft.SnapshotOffer) {
	c, now := &p.catchUp, p.input.Now
	if !c.isLogged {
		c.isLogged, c.beganAt, c.nextLogAt = true, now, now
	}
	if !c.stage.NeedsSnapshot() {
		c.fetch, c.advancedAt = snapshot.Progress{}, now
	}
	c.offered, c.offeredAt = o, now
}

func (c *catchUpState) noteProgress(now time.Duration, m snapshot.Progress) {
	if m.Received > c.fetch.Received || m.Queued || m.LacksSpace {
		c.advancedAt = now
	}
	c.fetch = m
}

// trackCatchUp updates the stage at the end of a turn, and the report for the leader.
func (p *Peer) trackCatchUp(ctx actors.Context) {
	c := &p.catchUp
	if len(c.outrun) > 0 || p.replica.ExpectsBacklog() {
		p.logOutrun(ctx)
	}
	before := c.stage
	c.stage = p.snapshotStage()
	switch {
	case c.stage.NeedsSnapshot():
	case before.NeedsSnapshot():
		if before != message.LoadingSnapshot { // the log has overtaken the fetch
			ctx.Send(p.config.Snapshots, snapshot.CancelFetch{Group: p.config.Group})
		}
		c.roundTarget, c.roundBegan = p.status.LeaderCommit, p.input.Now
		c.stage = p.measureRound(message.ReplayingLog)
	default:
		c.stage = p.measureRound(before)
	}
	p.input.Fetching = p.fetchReport()
	if c.isLogged {
		p.logCatchUp(ctx)
	}
}

// snapshotStage returns the stage of a replica that needs a snapshot, and otherwise zero.
func (p *Peer) snapshotStage() message.CatchUpStage {
	switch c := &p.catchUp; {
	case p.restore.stage != restoreIdle:
		return message.LoadingSnapshot
	case p.status.Commit >= c.offered.Index && !(p.input.Distrusted && c.offered.Index > p.applied):
		return 0
	case c.fetch.LacksSpace:
		return message.AwaitingSpace
	case c.fetch.Queued:
		return message.AwaitingTransfer
	}
	return message.FetchingSnapshot
}

// measureRound returns the next stage of a replica that needs no snapshot. Reaching a fixed index would prove nothing,
// because the leader may be far beyond it by then.
func (p *Peer) measureRound(stage message.CatchUpStage) message.CatchUpStage {
	c, now := &p.catchUp, p.input.Now
	if p.applied >= p.status.LeaderCommit {
		c.roundTarget = 0
		return message.FollowingLog
	}
	isReached := p.applied >= c.roundTarget
	switch {
	case c.roundTarget == 0:
	case now-c.roundBegan > longestRound*p.config.Raft.ElectionTimeout:
		stage = message.ReplayingLog
	case isReached:
		stage = message.FollowingLog
	}
	if isReached {
		c.roundTarget, c.roundBegan = p.status.LeaderCommit, now
	}
	return stage
}

func (p *Peer) fetchReport() raft.FetchReport {
	c, now, timeout := &p.catchUp, p.input.Now, p.config.Raft.ElectionTimeout
	isStuck := now-c.advancedAt > transferPatience*timeout
	switch {
	case c.stage == message.LoadingSnapshot:
		return raft.FetchReport{Index: p.restore.index, Paused: isStuck}
	case !c.stage.NeedsSnapshot():
		return raft.FetchReport{Paused: p.space.dropped && p.members().Own().Disk >= members.Full}
	case now-c.offeredAt > longestRound*timeout: // a new leader may be sending entries instead
		return raft.FetchReport{Index: c.fetch.Index}
	}
	return raft.FetchReport{Index: c.fetch.Index, Paused: isStuck || c.stage != message.FetchingSnapshot}
}

func (p *Peer) catchUpStatus() message.CatchUp {
	c := &p.catchUp
	done, total := 0, 0
	if r := &p.restore; r.stage != restoreIdle {
		done, total = r.bytes, c.offered.Bytes
	} else if c.stage == message.FetchingSnapshot {
		done, total = c.fetch.Received, c.fetch.Pieces
	}
	s := message.CatchUp{Stage: c.stage, Outrun: c.outrun}
	if total > 0 {
		s.Percent = uint8(min(100*int64(done)/int64(total), 100))
	}
	return s
}

// logCatchUp logs the start, the progress and the end of a catch-up from a snapshot. Replicas that wait log no progress,
// because a node may have hundreds of them.
func (p *Peer) logCatchUp(ctx actors.Context) {
	c, now := &p.catchUp, p.input.Now
	isWaiting := c.stage == message.AwaitingTransfer || c.stage == message.AwaitingSpace
	switch {
	case c.stage == message.FollowingLog:
		ctx.Log().Info("replica has caught up", p.config.Label, "duration", (now - c.beganAt).Round(time.Millisecond))
		c.isLogged = false
	case now >= c.nextLogAt && !isWaiting:
		c.nextLogAt = now + catchUpLogInterval
		details := []any{p.config.Label, "stage", c.stage.String(), "behind", p.status.LeaderCommit - min(p.applied, p.status.LeaderCommit)}
		if c.stage.NeedsSnapshot() {
			details = append(details, "percent", p.catchUpStatus().Percent, "from", c.offered.From)
		}
		ctx.Log().Info("replica is catching up", details...)
	}
}

func (p *Peer) logOutrun(ctx actors.Context) {
	before := p.catchUp.outrun
	p.catchUp.outrun = p.replica.Outrun()
	for _, id := range p.catchUp.outrun {
		if !slices.Contains(before, id) {
			ctx.Log().Warn("a follower must fetch another snapshot, because too much was written during its catch-up; "+
				"see 'understudy status'", p.config.Label, "follower", id)
		}
	}
}

// A new snapshot is worth waiting for if it saves a follower a staleShare of the data, and at least leastStaleBytes.
const (
	staleShare      = 8
	leastStaleBytes = 1 << 20
)

// isSnapshotStale implements [raft.Input.IsSnapshotStale]. All replicas of a node may ask at once, so the volume must have
// space for a second copy of everything.
func (p *Peer) isSnapshotStale() bool {
	s, next := &p.snapshots, p.estimateSnapshot()
	saved := p.space.capturedBytes + p.logBytes() - next
	isWorthwhile := p.features.stored && saved > max(next/staleShare, p.config.Scale.Bytes(leastStaleBytes))
	if !isWorthwhile || p.capture.failed || p.applied == s.newestIndex {
		return false
	}
	volume := actors.SpaceOf(p.ctx.Disk())
	return p.space.limits.Share == 0 || volume.Free >= volume.Capacity/2
}

// backlogBytes returns [LogMemory.Backlog].
func (p *Peer) backlogBytes() int {
	if !p.replica.KeepsBacklog() {
		return 0
	}
	return p.fixedBytes(p.status.Snapshot + 1 - p.status.First)
}

// dropBacklog handles [DropBacklog].
func (p *Peer) dropBacklog(m DropBacklog) {
	if p.backlogBytes() >= m.Bytes-m.Bytes/16 { // the estimate varies a little
		p.replica.DropBacklog()
		p.replica.FillStatus(&p.status)
		p.memory.log = p.replica.LogMemory()
	}
	p.memory.reported.Backlog = 0 // as the owner assumes until the next report
}
