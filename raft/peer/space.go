package peer

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A Stored [StateMachine] can grow until a disk is full.
type Stored interface {
	// SnapshotBytes estimates the length of a capture that begins now.
	SnapshotBytes() int
	// Grows reports whether a command may need more space.
	Grows(command []byte) bool
	// WithoutDiskGrowth returns what to propose instead of a command while a disk is full, and whether the whole
	// command is refused.
	WithoutDiskGrowth(command []byte) (reduced []byte, onlyGrowth bool)
}

// A Capped [Stored] state machine can undo a command that adds more data than the disks have space for.
type Capped interface {
	// WithCeiling returns a command that has no effect if it adds data and raises SnapshotBytes above the given
	// ceiling. If the ceiling is final, the machine refuses what exceeds it. Otherwise the result reports an excess.
	WithCeiling(command []byte, bytes int, final bool) []byte
	// WithoutExcess takes a result of WithoutDiskGrowth, and removes the operations that are known to add more than
	// headroom bytes.
	WithoutExcess(command []byte, headroom int) []byte
	// Deletes reports whether a command does nothing but free space.
	Deletes(command []byte) bool
	// Excess returns how many bytes a command would have added if its result reports an excess, and otherwise zero.
	Excess(result []byte) int
	// ReplyBytes returns the part of SnapshotBytes that holds replies until clients have fetched them. No ceiling limits it.
	ReplyBytes() int
}

// DiskLimits sets how much a peer may write, and starts its reports of [DiskUse].
type DiskLimits struct {
	// Full lists the nodes whose disk is full. The list is shared and never modified.
	Full []FullDisk
	// Reclaiming lists the other nodes that are short of space and are compacting their data. It is shared too.
	Reclaiming []actors.NodeID
	// LeftBehind lists the nodes whose disks limit only the groups that cannot do without them. It is shared too.
	LeftBehind []actors.NodeID
	// Share is how many unapplied bytes the replica may have in its log without a [SpaceRequest]. It is also how much
	// data these entries may add. Zero means no limit.
	Share int
	// Hold makes the replica request space for every command, however short, because a snapshot needs the remaining
	// space.
	Hold bool
}

// Equal reports whether both limits have the same content.
func (l DiskLimits) Equal(other DiskLimits) bool {
	sameNodes := slices.Equal(l.Full, other.Full) && slices.Equal(l.Reclaiming, other.Reclaiming)
	return sameNodes && slices.Equal(l.LeftBehind, other.LeftBehind) && l.Share == other.Share && l.Hold == other.Hold
}

// A FullDisk describes a node whose partitions must not grow.
type FullDisk struct {
	Node actors.NodeID
	// Starved says that the node's replicas have no space to catch up.
	Starved bool
	// Exhausted says that the node is using up its reserve, so not even refusals are logged.
	Exhausted bool
	// DeletionsOnly says that the node's last space is left, so the groups that need it log nothing but deletions.
	DeletionsOnly bool
	// Blocked says that the node cannot write at all.
	Blocked bool
	// Headroom is how much data a replica's entries may still add. Commands that drain a queue may need it.
	Headroom int
}

// DiskUse reports to a peer's owner how much disk space the replica uses, and what a snapshot would change. All sizes
// are estimates in bytes.
type DiskUse struct {
	Group raft.GroupID
	// Log is what was applied after the newest snapshot. The next snapshot replaces it.
	Log int
	// Pending is what was admitted to the log and is not applied yet.
	Pending int
	// Recovered is the length of the log with which the replica has started, until all of that log is applied.
	Recovered int
	// Unclaimed is how much data the ceilings of the pending entries permit beyond what the node has granted for them.
	Unclaimed int
	// Asking means that the replica awaits a [SpaceAnswer], so Pending lacks a grant that may be on its way.
	Asking bool
	// Next is the length of the next snapshot, and Growth is how much that exceeds the newest snapshot. Growth is
	// negative after deletions.
	Next, Growth int
	// Debt is the most by which the next snapshot may exceed the newest one. It exceeds Growth if data whose size is
	// overestimated may have been replaced by other data.
	Debt int
	// Busy is true from the start of a snapshot until the previous snapshot is removed. Meanwhile the replica uses
	// Extra additional bytes.
	Busy  bool
	Extra int
	// Faulted says that the last snapshot has failed for another reason than a lack of space.
	Faulted bool
	// Starved says that the replica needs a snapshot from its leader, which did not fit. It is reported after each
	// attempt.
	Starved bool
	// Excess is the most that an entry would have added beyond its ceiling since the last report. The leader is about to
	// request that space, which must also exist on this node.
	Excess int
	// Leads says that the replica is the leader, so other nodes also have to store its pending bytes.
	Leads bool
	// NeedsLeftBehind says that the replica leads a group that cannot do without a node of [DiskLimits.LeftBehind].
	NeedsLeftBehind bool
}

// spaceState is what a peer knows about disk space.
type spaceState struct {
	limits DiskLimits
	admission
	reporting bool // the owner wants DiskUse
	trimmed   bool // snapshots left by a crash have been removed
	starved   bool // see DiskUse; it ends when the replica applies an entry after starvedAt
	starvedAt raft.Index
	excess    int     // see DiskUse
	asked     bool    // the owner waits for a DiskUse, even if nothing has changed
	reported  DiskUse // as last sent to the owner
	// idleAt is the applied index at which the disk use was last computed, if nothing was in progress then.
	// Otherwise it is zero.
	idleAt raft.Index
	lean   leanState

	estimate      int // Stored.SnapshotBytes after the last entry
	capturedBytes int // Stored.SnapshotBytes of the state in the newest snapshot
	replacedBytes int // the length of the older snapshots that are still needed
	releasedBytes int // the length of the files that are being removed
	recovered     int // see DiskUse
	olderLogBytes int // applied between the newest snapshot and the start of the last capture
}

// A change of [DiskUse] is reported when it reaches an eighth of the log or a quarter of the share, within these bounds.
const (
	leastUseStep = 256
	mostUseStep  = 64 << 10
)

func (p *Peer) estimateSnapshot() int {
	space := &p.space
	if p.features.stored && !p.halfApplied() { // a job may still be undone
		space.estimate = p.machine.SnapshotBytes()
	}
	return space.estimate
}

// logBytes returns the length of what was applied after the newest snapshot.
func (p *Peer) logBytes() int { return p.space.olderLogBytes + p.snapshots.appliedBytes }

// repliesOutweighLog reports whether disk space is short and a snapshot would add more bytes of replies than the log has.
// The replies are about to be dropped, but the volume may have no space to replace a snapshot that holds them.
func (p *Peer) repliesOutweighLog() bool {
	growth := p.estimateSnapshot() - p.space.capturedBytes
	return p.space.limits.Share > 0 && min(p.machine.ReplyBytes(), growth) > p.logBytes()
}

// awaitRemovals counts files of the given total length as used space until they have been removed.
func (p *Peer) awaitRemovals(ctx actors.Context, bytes int) {
	if space := &p.space; space.reporting && bytes > 0 {
		space.releasedBytes += bytes
		ctx.Send(p.config.Snapshots, snapshot.AwaitRemovals{Group: p.config.Group})
	}
}

// isDiskUseIdle reports whether the disk use depends on nothing but the applied entries and the limits.
func (p *Peer) isDiskUseIdle() bool {
	s, space := &p.snapshots, &p.space
	reportDue := space.asked || space.starved
	writing := space.pending+space.funded != 0 || len(p.backlog.entries) > 0
	compacting := p.capture.current != nil || s.truncation.save != 0 || space.releasedBytes != 0
	return !reportDue && !writing && !compacting
}

// reportDiskUse sends the owner the disk use if it has changed enough. Most turns change nothing, and skip the computation.
func (p *Peer) reportDiskUse(ctx actors.Context) {
	s, space := &p.snapshots, &p.space
	needsLeftBehind := len(space.limits.LeftBehind) > 0 && p.leadingTerm() != 0 && p.members().NeedsMarked()
	space.asked = space.asked || needsLeftBehind != space.reported.NeedsLeftBehind
	isIdle := p.isDiskUseIdle()
	if !space.reporting || (isIdle && space.idleAt == p.applied && p.applied > 0) {
		return
	}
	space.idleAt = 0
	if isIdle {
		space.idleAt = p.applied
	}
	if space.limits.Share > 0 && !space.trimmed && p.running() {
		space.trimmed = true
		ctx.Send(p.config.Snapshots, snapshot.Trim{Group: p.config.Group})
	}
	space.retire(s.appliedBytes, !p.running() || p.status.Last == p.applied)
	if share := space.limits.Share; share > 0 && space.pending > share {
		// Repeated entries were admitted too, but took no space. If they kept counting, the follower might never get space
		// for the entry that lets it apply its log.
		space.pending = min(space.pending, p.replica.BytesAfter(p.applied))
	}
	if !p.running() || p.applied >= min(p.comparison.replayedIndex, p.status.Last) {
		space.recovered = 0
	}
	estimate := p.estimateSnapshot()
	u := DiskUse{Group: p.config.Group, Log: p.logBytes(), Pending: space.pending + space.funded, Growth: estimate - space.capturedBytes}
	u.Growth, u.Recovered = max(u.Growth, -s.newestBytes), space.recovered
	u.Next = max(estimate, s.newestBytes+u.Growth)
	u.Debt = max(u.Growth, min(u.Log, estimate-s.newestBytes), 0)
	if c := p.capture.current; c != nil {
		u.Busy, u.Extra = true, c.bytes
		u.Debt = max(u.Debt, c.estimate-space.capturedBytes) // the capture includes data that was deleted since it began
	}
	if s.truncation.save > 0 && p.running() {
		u.Busy, u.Extra = true, u.Extra+space.replacedBytes
	}
	if space.releasedBytes > 0 && p.running() {
		u.Busy, u.Extra = true, u.Extra+space.releasedBytes
	}
	u.Leads, u.Unclaimed = p.leadingTerm() != 0, max(p.highestCeiling()-estimate-space.funded, 0)
	u.Asking, u.NeedsLeftBehind, u.Faulted = space.asking, needsLeftBehind, p.capture.faulted
	u.Starved = space.starved && p.applied == space.starvedAt
	u.Excess, space.excess = space.excess, 0
	old := &space.reported
	step := max(min(old.Log/8, cmp.Or(space.limits.Share, 4*mostUseStep)/4, mostUseStep), leastUseStep)
	moved := func(a, b int) bool { return max(a-b, b-a) >= step }
	if space.limits.Share == 0 {
		u.Pending = 0 // nobody waits for space
	}
	underWay := func(now, before int) bool { return moved(now, before) || (now == 0 && before > 0) }
	stateChanged := u.Busy != old.Busy || u.Starved != old.Starved || u.Extra != old.Extra || u.Recovered != old.Recovered || u.Excess > 0
	sizeChanged := moved(u.Log, old.Log) || moved(u.Next, old.Next) || underWay(u.Pending, old.Pending) || underWay(u.Unclaimed, old.Unclaimed)
	if space.asked || stateChanged || sizeChanged {
		space.asked, space.reported = false, u
		ctx.Send(p.config.Owner, u)
	}
}

// receiveSpace handles the messages about disk space.
func (p *Peer) receiveSpace(ctx actors.Context, m actors.Message) {
	space := &p.space
	switch m := m.(type) {
	case DiskLimits:
		space.limits, space.reporting, space.idleAt = m, true, 0
		p.memberTable.current = false
		p.chooseLean(ctx)
	case snapshot.RemovalsDone:
		space.releasedBytes = 0
	case SpaceAnswer:
		p.receiveSpaceAnswer(ctx, m)
		if p.stopReason != "" { // no turn will return the grant
			p.reportDiskUse(ctx)
		}
	}
}
