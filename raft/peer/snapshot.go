package peer

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// LogSize reports to a peer's owner how much was applied since the last snapshot began, and the approximate length of a
// snapshot. The owner may answer with [journal.Compact].
type LogSize struct {
	Group             raft.GroupID
	Operations, Bytes int
	StateBytes        int
}

// snapshotState is what a peer knows about snapshots.
type snapshotState struct {
	newestIndex  raft.Index    // the index of the newest snapshot that was captured or restored
	begunIndex   raft.Index    // the index of the last capture that began, even if it has failed
	newestBytes  int           // the length of that snapshot
	damagedIndex raft.Index    // the index of the last snapshot that was found damaged
	appliedBytes int           // applied since the last capture began, with overhead
	countedWork  uint64        // operations of the state machine that appliedBytes has counted
	capturedWork uint64        // countedWork when the last capture began
	reported     LogSize       // as last sent to the owner
	requested    bool          // begin a snapshot before it is due
	failed       bool          // a capture has failed since the newest snapshot
	retryAt      time.Duration // when to repeat a capture that lacked a file descriptor, or zero
	truncation   truncationPoint
	capturing    *capture // or nil
	restoring    *restore // or nil
}

// A truncationPoint is the snapshot that replaces the log before it, and the number of the Save that records this.
// Older snapshots are needed until that Save is durable.
type truncationPoint struct {
	save     uint64
	snapshot raft.Snapshot
}

// A capture is a snapshot being written, piece by piece between other work.
type capture struct {
	snapshot raft.Snapshot
	state    Capture
	pieces   int    // how many were passed to the snapshot manager
	bytes    int    // their total length
	logBytes int    // applied between the previous capture and this one
	estimate int    // Stored.SnapshotBytes of its state
	urgent   bool   // writes have had to wait for it
	spare    []byte // memory for the next piece, or nil
	pace     capturePace

	hold       captureHold
	handedOver bool // the leader has tried to hand over because of this capture
}

// requestSnapshot asks for a snapshot before it is due. A snapshot that is being written suffices, unless much has been
// applied since it began.
func (p *Peer) requestSnapshot(m journal.Compact) {
	s := &p.snapshots
	p.space.asked = true
	if cost := p.snapshotCost(); (m.IfShorter && cost > s.appliedBytes/2) || (m.IfNoLonger && cost > s.appliedBytes) {
		return
	}
	if s.capturing == nil || s.appliedBytes >= s.capturing.logBytes/4 {
		s.requested = true
	}
}

// snapshotDamaged replaces the damaged snapshot on which the log depends. Until it is replaced, a follower that is far
// behind cannot catch up, and a crash of this node loses the state. A snapshot needs an entry that was applied since
// the last snapshot, so an idle leader appends a no-op. Other replicas can wait, because followers fetch from the
// leader, whose term begins with a no-op.
func (p *Peer) snapshotDamaged(ctx actors.Context, m snapshot.Damaged) {
	s := &p.snapshots
	s.damagedIndex = max(s.damagedIndex, m.Index)
	if m.Index != s.newestIndex || s.capturing != nil {
		return // replaced already, or about to be
	}
	if !s.requested {
		ctx.Mark(markSnapshotDamaged)
		ctx.Log().Error("the replica's latest snapshot is damaged; taking a new snapshot",
			p.config.Label, "index", m.Index, "term", m.Term)
	}
	s.requested = true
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

// maybeCapture begins a snapshot when the log is as long as the last snapshot. Snapshots therefore cost a fixed
// number of bytes for each byte that is written, whatever the size of the state.
func (p *Peer) maybeCapture(ctx actors.Context) {
	s := &p.snapshots
	if s.retryAt != 0 && p.input.Now >= s.retryAt {
		s.requested, s.retryAt = true, 0
	}
	if s.capturing != nil || s.restoring != nil || p.applied == s.newestIndex || len(p.backlog.entries) > 0 {
		return
	}
	if s.appliedBytes < p.config.SnapshotBytes && !s.requested && !p.input.Lean {
		return // most turns end here, without asking the state machine for its size
	}
	enough := max(p.config.SnapshotBytes, p.snapshotCost())
	if s.appliedBytes < enough && !s.requested && !p.followerNeedsSnapshot() {
		return
	}
	if !s.requested && p.repliesOutweighLog() {
		return
	}
	next := p.replica.NextSnapshot()
	if len(next.Configuration.Voters) == 0 {
		return // the members are not known here yet
	}
	if s.appliedBytes < enough {
		ctx.Mark(markCapturedEarly)
	}
	if p.comparison.digest != nil {
		ctx.Mark(markDigestGaveWay)
		p.cancelDigest()
	}
	s.capturing = &capture{snapshot: next, state: p.machine.Capture(), logBytes: s.appliedBytes, estimate: p.estimateSnapshot()}
	p.space.retire(s.appliedData(), false)
	p.space.olderLogBytes, p.space.retired = p.logBytes(), 0
	s.begunIndex = next.Index
	s.requested, s.retryAt, s.appliedBytes = false, 0, 0
	s.capturedWork = s.countedWork
	p.writePiece(ctx)
}

// The log's size is reported each time it has grown by a fraction of [Config.SnapshotBytes].
const (
	logReports       = 256
	leastReportBytes = 1 << 10
)

func (p *Peer) reportLogSize(ctx actors.Context) {
	s := &p.snapshots
	step := max(p.config.SnapshotBytes/logReports, leastReportBytes)
	if grown := s.appliedBytes - s.reported.Bytes; grown < 0 || grown >= step {
		s.reported = LogSize{p.config.Group, int(s.countedWork - s.capturedWork), s.appliedBytes, p.snapshotCost()}
		ctx.Send(p.config.Owner, s.reported)
	}
	p.reportDiskUse(ctx)
}

// An appending [Capture] reuses memory, so that a snapshot does not leave as much garbage as the state is large.
type appending interface {
	AppendNext(b []byte, limit int) (piece []byte, more bool)
}

func nextPieceOf(c Capture, spare []byte, limit int) (piece []byte, more bool) {
	if state, appends := c.(appending); appends {
		return state.AppendNext(spare, limit)
	}
	return c.Next(limit)
}

func (p *Peer) writePiece(ctx actors.Context) {
	c := p.snapshots.capturing
	c.pace.pieceAt, c.pace.resumeAt = ctx.Now(), 0
	piece, more := nextPieceOf(c.state, c.spare, p.nextPieceBytes())
	c.spare = nil
	ctx.Send(p.config.Snapshots, snapshot.Write{
		Group: p.config.Group, Snapshot: c.snapshot, Number: c.pieces, Piece: piece, Last: !more,
	})
	c.pieces++
	c.bytes += len(piece)
}

// captureRetryPause is the time after which a capture that lacked a file descriptor is repeated. A group that gets no more
// writes would otherwise keep its long log. After other failures, such as a full disk, a retry could write much data in vain,
// so the next attempt waits until as much was applied again.
const captureRetryPause = time.Second

// pieceWritten writes the next piece. A complete snapshot is reported to the replica.
func (p *Peer) pieceWritten(ctx actors.Context, m snapshot.Written) {
	c := p.snapshots.capturing
	switch {
	case c == nil || !m.Snapshot.Equal(c.snapshot) || m.Pieces != c.pieces: // the piece belongs to an aborted capture
	case m.Err != nil: // the manager has logged it
		p.snapshots.failed = true
		if errors.Is(m.Err, actors.ErrTooManyFiles) {
			p.snapshots.retryAt = ctx.Now() + captureRetryPause
		}
		p.awaitRemovals(ctx, c.bytes)
		p.endCapture()
	case m.Done:
		p.endCapture()
		p.replaceNewest(c.snapshot.Index, c.bytes, c.estimate)
		p.keepForReaders(ctx.Now(), c.snapshot.Index)
		p.keepForArchive(ctx, c.snapshot.Index)
		p.input.Captured, p.input.CapturedBytes = c.snapshot, c.bytes
	case p.isObsolete(c):
		ctx.Mark(markCaptureObsolete)
		ctx.Send(p.config.Snapshots, snapshot.Abandon{Group: p.config.Group, Snapshot: c.snapshot})
		p.awaitRemovals(ctx, c.bytes)
		p.endCapture()
		p.snapshots.requested = true
	default:
		c.spare = m.Spare
		p.restOrWrite(ctx, c)
	}
}

// A capture starts over if it has at least obsoletePieces left to write, and these exceed obsoleteFactor times the size
// of the current state.
const obsoletePieces, obsoleteFactor = 64, 2

// isObsolete reports whether so much was deleted since c began that a new snapshot would be complete much sooner.
// Finishing c would keep the deleted data in memory and on disk, and followers without space would have to wait for the
// next snapshot. Each restart has a smaller state, so some capture completes.
func (p *Peer) isObsolete(c *capture) bool {
	left := c.estimate - c.bytes
	return left/obsoletePieces >= p.config.PieceBytes && left/obsoleteFactor > p.estimateSnapshot()
}

// replaceNewest records a complete snapshot: its index, its length, and the state machine's estimate of its length.
func (p *Peer) replaceNewest(index raft.Index, bytes, estimate int) {
	s := &p.snapshots
	p.space.replacedBytes += s.newestBytes
	p.space.capturedBytes, p.space.olderLogBytes, p.space.restingAt = estimate, 0, 0
	s.newestIndex, s.newestBytes, s.failed = index, bytes, false
}

func (p *Peer) endCapture() {
	p.snapshots.capturing.state.Close()
	p.snapshots.capturing = nil
}

// abortCapture ends a capture whose state is about to be replaced.
func (p *Peer) abortCapture(ctx actors.Context) {
	if c := p.snapshots.capturing; c != nil {
		ctx.Mark(markCaptureGivenUp)
		ctx.Send(p.config.Snapshots, snapshot.Abandon{Group: p.config.Group, Snapshot: c.snapshot})
		p.endCapture()
	}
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

// A restore builds a state machine from a snapshot on this node, piece by piece between other work.
type restore struct {
	index    raft.Index
	term     raft.Term
	restorer Restorer
	own      bool          // it rebuilds a state that was dropped
	bytes    int           // added so far
	snapshot raft.Snapshot // from the file's header; set together with machine
	machine  StateMachine  // nil before the last piece
}

// errUnusable means that a snapshot's pieces are intact, but the state machine cannot read them. Another release may
// have written them.
var errUnusable = errors.New("the snapshot cannot be restored")

// fetch asks the snapshot manager for the snapshot that the leader offers. It does so for each offer, because that is
// how the manager learns of newer snapshots.
func (p *Peer) fetch(ctx actors.Context, o raft.SnapshotOffer) {
	if o.Index == 0 || p.snapshots.restoring != nil {
		return
	}
	p.noteOffer(o)
	m := snapshot.Fetch{
		Group: p.config.Group, Index: o.Index, Term: o.Term, From: actors.NodeID(o.From),
		LogFirst: o.LogFirst, Bytes: o.Bytes, Needed: o.Needed, ReportProgress: true,
	}
	if p.space.reporting {
		// A restarted replica may have applied nothing, because it does not know what is committed.
		m.Replaces = p.snapshots.newestBytes + p.logBytes() + p.replica.BytesAfter(p.applied)
	}
	if p.gainsNothingFrom(&m) {
		p.catchUp.noteProgress(ctx.Now(), snapshot.Progress{LacksSpace: true})
		return
	}
	ctx.Send(p.config.Snapshots, m)
}

// fetched restores a fetched snapshot unless the log has overtaken it. If the fetch has failed, the leader offers the
// snapshot again.
func (p *Peer) fetched(ctx actors.Context, m snapshot.Fetched) {
	switch {
	case m.Err != nil:
		ctx.Mark(markFetchFailed)
		s := &p.space
		if errors.Is(m.Err, snapshot.ErrNoSpace) {
			s.starved, s.starvedAt, s.asked = true, p.applied, true
		}
	case p.snapshots.restoring != nil, !p.hasState():
	case m.Snapshot.Index > p.applied:
		if p.catchUp.offered.Index > m.Snapshot.Index { // that offer may have reached the manager after this fetch had ended
			ctx.Send(p.config.Snapshots, snapshot.CancelFetch{Group: p.config.Group})
		}
		p.beginRestore(ctx, m.Snapshot)
		p.maybeDropState(ctx, m.Snapshot)
	default:
		p.discardFetched(ctx, m.Snapshot)
	}
}

// discardFetched removes a snapshot that the log has overtaken, because the next snapshot needs its space. The file
// stays if the replica's own capture has the same index, because the two share the file.
func (p *Peer) discardFetched(ctx actors.Context, fetched raft.Snapshot) {
	s := &p.snapshots
	if fetched.Index > s.newestIndex && (s.capturing == nil || s.capturing.snapshot.Index != fetched.Index) {
		ctx.Send(p.config.Snapshots, snapshot.Discard{Group: p.config.Group, Snapshot: fetched})
	}
}

func (p *Peer) beginRestore(ctx actors.Context, s raft.Snapshot) {
	p.snapshots.restoring = &restore{index: s.Index, term: s.Term, restorer: p.machine.Restore()}
	p.load(ctx, 0)
}

func (p *Peer) load(ctx actors.Context, piece int) {
	ctx.Send(p.config.Snapshots, snapshot.Load{
		Group: p.config.Group, Index: p.snapshots.restoring.index, Term: p.snapshots.restoring.term, Piece: piece,
	})
}

// loaded asks for the next piece and adds this one. When the initial restore ends or fails, it starts the replica. When a
// fetched snapshot is complete, it informs the replica that the snapshot can be installed.
func (p *Peer) loaded(ctx actors.Context, m snapshot.Loaded) {
	r := p.snapshots.restoring
	if r == nil || m.Snapshot.Index != r.index || m.Snapshot.Term != r.term {
		return
	}
	if m.Err == nil && !m.Last {
		p.load(ctx, m.Piece+1) // the disk reads it while this piece is decoded
	}
	p.catchUp.advancedAt = ctx.Now()
	err := r.add(m)
	switch {
	case err == nil && !m.Last: // more pieces follow
	case p.replica == nil:
		p.snapshots.restoring = nil
		p.startRestored(ctx, r, err)
	case r.own:
		p.snapshots.restoring = nil
		p.finishRebuild(ctx, r, err)
	case err == nil:
		p.input.Installed = r.snapshot
	case errors.Is(err, errUnusable): // fetching the same bytes again would not help
		p.snapshots.restoring = nil
		p.stop(ctx, err.Error())
	default:
		p.snapshots.restoring = nil
		ctx.Log().Warn("cannot read a fetched snapshot", p.config.Label, "error", err)
	}
}

func (r *restore) add(m snapshot.Loaded) error {
	if m.Err != nil {
		return m.Err
	}
	r.bytes += len(m.Data)
	err := r.restorer.Add(m.Data)
	if err == nil && m.Last {
		r.snapshot = m.Snapshot
		r.machine, err = r.restorer.Machine()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	return nil
}

// startRestored starts the replica with the state of its snapshot. If the snapshot is lost, the journal's entries are
// useless, so the replica starts with only its vote and the others repair it. A snapshot that exists but cannot be
// used, by this release or at this time, is not deleted, because all replicas of the group may have the same problem.
func (p *Peer) startRestored(ctx actors.Context, r *restore, err error) {
	s := &p.config.State
	if err == nil && !r.snapshot.Equal(s.Snapshot) {
		err = fmt.Errorf("%w: the file contains %v, but the journal expects %v", errUnusable, r.snapshot, s.Snapshot)
	}
	switch {
	case err == nil:
		p.useRestored(ctx, r)
	case errors.Is(err, actors.ErrNoFile) || errors.Is(err, actors.ErrCorrupt):
		ctx.Mark(markSnapshotLost)
		ctx.Log().Error("the replica's snapshot is corrupt or missing", p.config.Label, "snapshot", s.Snapshot, "error", err)
		p.discardLog(ctx)
	default:
		p.stop(ctx, err.Error())
		return
	}
	p.startReplica(ctx)
}

// install replaces the state machine with the restored one if the replica has installed the
// snapshot s. If it has not, the log had overtaken the snapshot.
func (p *Peer) install(ctx actors.Context, s *raft.Snapshot) {
	r := p.snapshots.restoring
	if r == nil || r.machine == nil {
		assert(s.Index == 0, "the replica installed snapshot %d, which was not restored", s.Index)
		return
	}
	p.snapshots.restoring = nil
	if s.Index == 0 {
		ctx.Mark(markRestoredInVain)
		p.discardFetched(ctx, r.snapshot)
		return
	}
	ctx.Mark(markRestored)
	assert(s.Index == r.index && s.Index > p.applied, "the replica installed snapshot %d, which cannot replace the state at entry %d", s.Index, p.applied)
	assert(len(p.commands.logged) == 0, "the replica installed snapshot %d while it had logged commands", s.Index)
	p.abortCapture(ctx)
	p.useRestored(ctx, r)
	p.catchUp.offered, p.space.dropped = raft.SnapshotOffer{}, false
}

func (p *Peer) useRestored(ctx actors.Context, r *restore) {
	s := &p.snapshots
	p.setMachine(r.machine)
	p.applied, p.appliedStamp = r.snapshot.Index, r.snapshot.Stamp
	p.replaceNewest(r.snapshot.Index, r.bytes, p.estimateSnapshot())
	s.appliedBytes, s.countedWork, s.capturedWork, p.space.retired = 0, 0, 0, 0
	p.checksums.own = nil
	p.skipEvents(ctx)
}
