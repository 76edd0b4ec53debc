package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// LogSize reports to a peer's owner how much was applied since the last snapshot began, and the approximate length of a
// snapshot. The owner may answer with [journal.Compact].
type LogSize struct {
	Group raft.GroupID
	// Bytes is the log's weight: its length, and an addition for each of its Operations.
	Operations, Bytes int
	StateBytes        int
}

// snapshotState describes a replica's newest snapshot and the log after it. Two activities replace that snapshot, and each
// has its own stages: [captureState] writes the replica's own state, and [restore] loads a snapshot from a file.
type snapshotState struct {
	newestIndex  raft.Index // the index of the newest snapshot that was captured or restored
	newestBytes  int        // the length of that snapshot
	damagedIndex raft.Index // the index of the last snapshot that was found damaged
	truncation   truncationPoint

	// These fields measure the log, which decides when the next capture is due.
	appliedBytes int     // the length of the entries that were applied since the last capture began
	countedWork  uint64  // the state machine's count of operations after the last of these entries
	capturedWork uint64  // countedWork when the last capture began
	reported     LogSize // as last sent to the owner
}

// entryOverhead is about what an entry takes in the journal besides its data.
const entryOverhead = 64

// operationWeight is how many bytes an operation counts towards the next snapshot, in addition to its data. A higher weight
// makes every write pay for more bytes of snapshot, and a lower weight makes a restart replay for longer.
//
// The weight follows from costs that were measured on an AMD EPYC core. Applying an operation takes about 400 ns
// (BenchmarkEverydayCommands in kv/store), and writing a byte of a snapshot 2.4 ns (BenchmarkSnapshotNext). So the weight adds a
// seventh to the cost of an operation. A restart replays for at most 400/24, or 17 ns, for each byte of the snapshot. That is
// about what Redis needs for each byte of its own log, which also grows as long as its snapshot.
const operationWeight = 24

// operations returns how many operations were applied since the last capture began.
func (s *snapshotState) operations() int { return int(s.countedWork - s.capturedWork) }

// logWeight returns how many bytes of snapshot it is worth to avoid replaying those operations and their entries.
func (s *snapshotState) logWeight() int { return s.appliedBytes + s.operations()*operationWeight }

// A truncationPoint is the snapshot that replaces the log before it, and the number of the Save that records this.
// Older snapshots are needed until that Save is durable.
type truncationPoint struct {
	save     uint64
	snapshot raft.Snapshot
}

// snapshotDamaged replaces the damaged snapshot on which the log depends. Until it is replaced, a follower that is far
// behind cannot catch up, and a crash of this node loses the state. A snapshot needs an entry that was applied since
// the last snapshot, so an idle leader appends a no-op. Other replicas can wait, because followers fetch from the
// leader, whose term begins with a no-op.
func (p *Peer) snapshotDamaged(ctx actors.Context, m snapshot.Damaged) {
	s := &p.snapshots
	s.damagedIndex = max(s.damagedIndex, m.Index)
	if m.Index != s.newestIndex || p.capture.current != nil {
		return // replaced already, or about to be
	}
	if !p.capture.requested {
		ctx.Mark(markSnapshotDamaged)
		ctx.Log().Error("the replica's latest snapshot is damaged; taking a new snapshot",
			p.config.Label, "index", m.Index, "term", m.Term)
	}
	p.capture.requested = true
	p.input.NoOp = p.applied == s.newestIndex
}

// snapshotCost returns how many bytes of older data the next snapshot would write again: the length of the newest
// snapshot, or less after deletions.
func (p *Peer) snapshotCost() int {
	if estimate := p.estimateSnapshot(); estimate < p.space.capturedBytes {
		return min(estimate, p.snapshots.newestBytes)
	}
	return p.snapshots.newestBytes
}

// The log's size is reported each time it has grown by a fraction of [Config.SnapshotBytes].
const (
	logReports       = 256
	leastReportBytes = 1 << 10
)

func (p *Peer) reportLogSize(ctx actors.Context) {
	s := &p.snapshots
	step := max(p.config.SnapshotBytes/logReports, leastReportBytes)
	if grown := s.logWeight() - s.reported.Bytes; grown < 0 || grown >= step {
		s.reported = LogSize{p.config.Group, s.operations(), s.logWeight(), p.snapshotCost()}
		ctx.Send(p.config.Owner, s.reported)
	}
	p.reportDiskUse(ctx)
}

// replaceNewest records a complete snapshot: its index, its length, and the state machine's estimate of its length.
func (p *Peer) replaceNewest(index raft.Index, bytes, estimate int) {
	s := &p.snapshots
	p.space.replacedBytes += s.newestBytes
	p.space.capturedBytes, p.space.olderLogBytes, p.space.idleAt = estimate, 0, 0
	s.newestIndex, s.newestBytes, p.capture.failed = index, bytes, false
}

// removeOldSnapshots removes the snapshots before the truncation point once that is durable.
func (p *Peer) removeOldSnapshots(ctx actors.Context, saved uint64) {
	if t := p.snapshots.truncation; t.save > 0 && t.save <= saved {
		ctx.Send(p.config.Snapshots, snapshot.Keep{Group: p.config.Group, Index: t.snapshot.Index, Term: t.snapshot.Term})
		p.snapshots.truncation = truncationPoint{}
		p.awaitRemovals(ctx, p.space.replacedBytes)
		p.space.replacedBytes = 0
	}
}
