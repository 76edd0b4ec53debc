package peer

import (
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

const (
	// digestPieceBytes is how much of the state a digest reads between two pauses.
	digestPieceBytes = 32 << 10
	// digestLead is how many more bytes it reads for each byte that was applied meanwhile, up to mostDigestPieces at a time.
	// It thus usually ends before the next snapshot is due.
	digestLead       = 3
	mostDigestPieces = 16
)

// A runningDigest hashes the state after one entry, piece by piece between other work. It takes the place of a snapshot in
// the state machine and in the memory limits, and gives way to a real snapshot.
type runningDigest struct {
	state           Capture
	hash            *xxhash.Digest
	spare           []byte // memory for the next piece
	bytes, estimate int    // how much it has read, and will read in all
	dataBefore      int    // snapshotState.appliedBytes when it began
	applied         int    // snapshotState.logWeight at the last piece
	resumeAt        time.Duration
}

func (p *Peer) beginDigest() {
	p.comparison.stage = message.Digesting
	p.comparison.digest = &runningDigest{
		state: p.machine.CaptureComparable(), hash: xxhash.New(), estimate: p.estimateSnapshot(),
		dataBefore: p.snapshots.appliedBytes, applied: p.snapshots.logWeight(),
	}
}

// continueDigest reads the next piece if the digest's pause is over. Writes never wait for a digest: it is canceled if they
// leave too many old values in memory.
func (p *Peer) continueDigest(ctx actors.Context) {
	d, limit := p.comparison.digest, p.memory.limits.Capture
	if limit > 0 && p.preservedBytes() > limit {
		ctx.Mark(markDigestLackedMemory)
		p.cancelDigest()
		return
	}
	if p.input.Now < d.resumeAt {
		return
	}
	pieceBytes := min(p.config.Scale.Bytes(digestPieceBytes), p.config.PieceBytes)
	owed := pieceBytes + (p.snapshots.logWeight()-d.applied)*digestLead
	for owed = min(owed, mostDigestPieces*pieceBytes); owed > 0; owed -= pieceBytes {
		piece, more := nextPieceOf(d.state, d.spare, min(owed, pieceBytes))
		d.hash.Write(piece)
		d.spare, d.bytes = piece[:0], d.bytes+len(piece)
		if !more {
			p.cancelDigest()
			p.digestFinished(d.hash.Sum64())
			return
		}
	}
	d.applied, d.resumeAt = p.snapshots.logWeight(), ctx.Now()+backgroundPause
}

// cancelDigest ends the running digest, if there is one.
func (p *Peer) cancelDigest() {
	c := &p.comparison
	if d := c.digest; d != nil {
		c.digest, c.stage = nil, message.NoDigest
		d.state.Close()
	}
}

func (d *runningDigest) percent() uint8 {
	return uint8(min(float64(d.bytes)/float64(max(d.estimate, 1))*100, 99))
}
