package peer

import (
	"errors"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A captureStage says how far a peer is with writing a snapshot of its own state. These functions of Peer change it:
//
//	Function       From               To
//	maybeCapture   idle, awaitsRetry  writing, if a snapshot is due or requested and no restore is running
//	maybeCapture   awaitsRetry        idle with a request, at resumeAt
//	pieceWritten   writing            idle, if the snapshot is complete, is obsolete or has failed
//	pieceWritten   writing            awaitsRetry, if the process lacked a file descriptor
//	pauseOrWrite   writing            paused, if the capture is far ahead of the writes; else writing, with the next piece
//	resumeCapture  paused             writing, at resumeAt
//	abortCapture   writing, paused    idle, because the state is replaced or the replica stops
type captureStage uint8

const (
	captureIdle        captureStage = iota // no snapshot is being written
	captureWriting                         // the snapshot manager is writing a piece
	capturePaused                          // the next piece waits, so that clients get the processor and the disk
	captureAwaitsRetry                     // a capture has failed, and is repeated even if the log does not grow
)

// captureState is what a peer knows about the snapshots that it writes.
type captureState struct {
	stage    captureStage
	current  *capture      // nil except in captureWriting and capturePaused
	resumeAt time.Duration // when capturePaused or captureAwaitsRetry ends

	// These fields outlast a capture, and apply in every stage.
	requested  bool       // begin the next capture before it is due
	failed     bool       // a capture has failed since the newest snapshot
	faulted    bool       // see [DiskUse.Faulted]
	begunIndex raft.Index // the index of the last capture that began, even if it has failed
}

// A capture is a snapshot being written, piece by piece between other work.
type capture struct {
	snapshot raft.Snapshot
	state    Capture
	pieces   int    // how many were passed to the snapshot manager
	bytes    int    // their total length
	weight   int    // of the log between the previous capture and this one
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
	if cost := p.snapshotCost(); (m.IfShorter && cost > s.logWeight()/2) || (m.IfNoLonger && cost > s.logWeight()) {
		return
	}
	if c := p.capture.current; c == nil || s.logWeight() >= c.weight/4 {
		p.capture.requested = true
	}
}

// maybeCapture begins a snapshot when the log weighs as much as the last snapshot. Each write therefore pays for its own
// weight in bytes of snapshot, whatever the size of the state.
func (p *Peer) maybeCapture(ctx actors.Context) {
	s, c := &p.snapshots, &p.capture
	if c.stage == captureAwaitsRetry && p.input.Now >= c.resumeAt {
		c.stage, c.requested = captureIdle, true
	}
	if c.current != nil || p.restore.stage != restoreIdle || p.applied == s.newestIndex || len(p.backlog.entries) > 0 {
		return
	}
	if s.logWeight() < p.config.SnapshotBytes && !c.requested && !p.input.Lean {
		return // most turns end here, without asking the state machine for its size
	}
	enough := max(p.config.SnapshotBytes, p.snapshotCost())
	if s.logWeight() < enough && !c.requested && !p.followerNeedsSnapshot() {
		return
	}
	if !c.requested && p.repliesOutweighLog() {
		return
	}
	next := p.replica.NextSnapshot()
	if len(next.Configuration.Voters) == 0 {
		return // the members are not known here yet
	}
	if s.logWeight() < enough {
		ctx.Mark(markCapturedEarly)
	}
	if p.comparison.digest != nil {
		ctx.Mark(markDigestGaveWay)
		p.cancelDigest()
	}
	c.current = &capture{snapshot: next, state: p.machine.Capture(), weight: s.logWeight(), estimate: p.estimateSnapshot()}
	p.space.retire(s.appliedBytes, false)
	p.space.olderLogBytes, p.space.retired = p.logBytes(), 0
	c.begunIndex, c.requested, c.faulted = next.Index, false, false
	s.appliedBytes, s.capturedWork = 0, s.countedWork
	p.writePiece(ctx)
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

// writePiece passes the next piece of the current capture to the snapshot manager.
func (p *Peer) writePiece(ctx actors.Context) {
	c := p.capture.current
	p.capture.stage, c.pace.pieceAt = captureWriting, ctx.Now()
	piece, more := nextPieceOf(c.state, c.spare, p.nextPieceBytes())
	c.spare = nil
	ctx.Send(p.config.Snapshots, snapshot.Write{
		Group: p.config.Group, Snapshot: c.snapshot, Number: c.pieces, Piece: piece, Last: !more, Witness: p.comparison.witness,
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
	c := p.capture.current
	switch {
	case c == nil || !m.Snapshot.Equal(c.snapshot) || m.Pieces != c.pieces: // the piece belongs to an aborted capture
	case m.Err != nil: // the manager has logged it
		p.capture.failed, p.capture.faulted = true, !errors.Is(m.Err, actors.ErrNoSpace)
		p.awaitRemovals(ctx, c.bytes)
		p.endCapture()
		if errors.Is(m.Err, actors.ErrTooManyFiles) {
			p.capture.stage, p.capture.resumeAt = captureAwaitsRetry, ctx.Now()+captureRetryPause
		}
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
		p.capture.requested = true
	default:
		c.spare = m.Spare
		p.pauseOrWrite(ctx, c)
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

func (p *Peer) endCapture() {
	p.capture.current.state.Close()
	p.capture.stage, p.capture.current = captureIdle, nil
}

// abortCapture ends a capture whose state is about to be replaced.
func (p *Peer) abortCapture(ctx actors.Context) {
	if c := p.capture.current; c != nil {
		ctx.Mark(markCaptureGivenUp)
		ctx.Send(p.config.Snapshots, snapshot.Abandon{Group: p.config.Group, Snapshot: c.snapshot})
		p.endCapture()
	}
}
