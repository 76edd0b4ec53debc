package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A capture leaves the processor and the disk to clients for as long as its last piece took. It pauses only while it is much
// faster than their writes, so it keeps up under any load.
const (
	longestCapturePause = 10 * time.Millisecond
	// captureLead is how many bytes a capture writes for each applied byte before it may pause.
	captureLead = 8
	// A capture does not pause during its first briefPieces, and for at most as many after a burst of writes.
	briefPieces = 16
)

type capturePace struct {
	pieceAt time.Duration // when the last piece was begun
	applied int           // snapshotState.logWeight after the last piece
	owed    int           // the bytes to write before the next pause
}

// pauseOrWrite continues a capture whose last piece has been written.
func (p *Peer) pauseOrWrite(ctx actors.Context, c *capture) {
	pace, applied, brief := &c.pace, p.snapshots.logWeight(), p.config.Scale.Count(briefPieces)
	owed := pace.owed + (applied-pace.applied)*captureLead - p.config.PieceBytes
	pace.applied, pace.owed = applied, min(max(owed, 0), brief*p.config.PieceBytes)
	isAwaited := c.urgent || p.isSpaceShort() || p.followerMayFetch(c)
	if isAwaited || applied == 0 || pace.owed > 0 || c.pieces <= brief {
		p.writePiece(ctx)
		return
	}
	now := ctx.Now()
	p.capture.stage, p.capture.resumeAt = capturePaused, now+min(now-pace.pieceAt+backgroundPause, longestCapturePause)
}

// isSpaceShort reports whether writes to any partition may be waiting for the disk space that a capture frees. The shares of
// all replicas shrink while requests wait.
func (p *Peer) isSpaceShort() bool {
	limits := &p.space.limits
	hasSmallShare := limits.Share > 0 && limits.Share < p.config.PieceBytes
	isAwaited := func(d FullDisk) bool { return !slices.Contains(limits.LeftBehind, d.Node) }
	return p.space.asking || limits.Hold || hasSmallShare || slices.ContainsFunc(limits.Full, isAwaited)
}

// followerMayFetch reports whether a follower lacks entries that a capture will replace. Until the capture is complete, that
// follower may fetch the previous snapshot in vain.
func (p *Peer) followerMayFetch(c *capture) bool {
	return p.leadingTerm() != 0 && slices.ContainsFunc(p.status.Configuration.Members(), func(id raft.ID) bool {
		return id != p.config.Raft.ID && p.replica.Matched(id) < c.snapshot.Index
	})
}

// resumeCapture continues a capture after its pause. It returns when the peer needs a turn for that, or to repeat
// a failed capture.
func (p *Peer) resumeCapture(ctx actors.Context) (deadline time.Duration) {
	switch c := &p.capture; {
	case c.stage == capturePaused && p.input.Now >= c.resumeAt:
		p.writePiece(ctx)
	case c.stage == capturePaused, c.stage == captureAwaitsRetry:
		return c.resumeAt
	}
	return raft.Never
}
