package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A download is a long response body that its client fetches piece by piece. It is kept in memory only: a client
// whose download is gone repeats its request.
type download struct {
	handle  uint64 // random, so that it means nothing to another replica or process
	body    []byte
	expires time.Duration
}

type downloads []download

const (
	// downloadTimeout is how long a download waits for the next fetch.
	downloadTimeout = 3 * time.Second
	// maxDownloadBytes is the size of all downloads from which slow queries wait.
	maxDownloadBytes = 256 << 20
	// minPieceBytes is longer than the answer that a waiter has found nothing.
	minPieceBytes = 64
)

// firstPiece cuts a body that is too long for one message, and keeps it for the client to fetch.
func (p *Peer) firstPiece(ctx actors.Context, c client, r *message.Response) {
	n := max(c.pieceBytes, minPieceBytes)
	if c.pieceBytes == 0 || r.Outcome != message.Done || len(r.Body) <= n {
		return
	}
	d := download{max(ctx.Rand(), 1), r.Body, ctx.Now() + downloadTimeout}
	p.downloads = append(p.downloads, d)
	r.Body, r.Download, r.Length = d.body[:n], d.handle, len(d.body)
}

// nextPiece answers a fetch. The last piece ends the download.
func (p *Peer) nextPiece(ctx actors.Context, q message.Request, c client) {
	r := message.Response{Outcome: message.Piece, Download: q.Download, Offset: q.Offset}
	i := slices.IndexFunc(p.downloads, func(d download) bool { return d.handle == q.Download })
	if i < 0 || q.Offset >= len(p.downloads[i].body) {
		ctx.Mark(markDownloadGone)
	} else {
		d := &p.downloads[i]
		rest := d.body[q.Offset:]
		r.Body, d.expires = rest[:min(len(rest), max(c.pieceBytes, minPieceBytes))], ctx.Now()+downloadTimeout
		if len(r.Body) == len(rest) {
			p.downloads = slices.Delete(p.downloads, i, i+1)
		}
	}
	r.ID, r.Leader, r.Client = c.id, p.status.Leader, c.forwardedFor
	ctx.Send(c.ref, r)
}

// expire drops the downloads that nobody fetches.
func (ds *downloads) expire(now time.Duration) {
	*ds = slices.DeleteFunc(*ds, func(d download) bool { return d.expires <= now })
}

// deadline returns when the next download expires.
func (ds downloads) deadline() time.Duration {
	next := raft.Never
	for _, d := range ds {
		next = min(next, d.expires)
	}
	return next
}

func (ds downloads) full() bool {
	bytes := 0
	for _, d := range ds {
		bytes += len(d.body)
	}
	return bytes >= maxDownloadBytes
}
