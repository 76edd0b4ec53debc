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
	began   time.Duration
	fetched int // the bytes of all pieces, up to the length of the body
}

// Downloads holds the long responses of one actor.
type Downloads []download

const (
	// downloadTimeout is how long a download waits for the next fetch.
	downloadTimeout = 3 * time.Second
	// maxDownloadBytes is the total size of downloads at which slow reads start to wait.
	maxDownloadBytes = 256 << 20
	// minPieceBytes is longer than the result of a waiter's command that has found no element. The waitlist can therefore
	// assume that a waiter whose result was cut has been served.
	minPieceBytes = 64
)

// Cut shortens a body that is longer than the client's [message.Request.PieceBytes], and keeps it for the client to fetch.
func (ds *Downloads) Cut(ctx actors.Context, r *message.Response, pieceBytes int) {
	n := max(pieceBytes, minPieceBytes)
	if pieceBytes == 0 || r.Outcome != message.Done || len(r.Body) <= n {
		return
	}
	d := download{handle: max(ctx.Rand(), 1), body: r.Body, expires: ctx.Now() + downloadTimeout, began: ctx.Now(), fetched: n}
	*ds = append(*ds, d)
	r.Body, r.Download, r.Length = d.body[:n], d.handle, len(d.body)
}

// replace gives another body to a response that was cut but not yet sent, and drops the download of the former body.
func (ds *Downloads) replace(ctx actors.Context, r *message.Response, body []byte, pieceBytes int) {
	*ds = slices.DeleteFunc(*ds, func(d download) bool { return d.handle == r.Download })
	r.Body, r.Download, r.Length = body, 0, 0
	ds.Cut(ctx, r, pieceBytes)
}

// Fetch returns the answer to a request for a piece. The last piece ends the download.
func (ds *Downloads) Fetch(q message.Request, now time.Duration) message.Response {
	r := message.Response{Outcome: message.Piece, Download: q.Download, Offset: q.Offset}
	i := slices.IndexFunc(*ds, func(d download) bool { return d.handle == q.Download })
	if i < 0 || q.Offset >= len((*ds)[i].body) {
		return r
	}
	d := &(*ds)[i]
	rest := d.body[q.Offset:]
	r.Body, d.expires = rest[:min(len(rest), max(q.PieceBytes, minPieceBytes))], now+downloadTimeout
	d.fetched = min(d.fetched+len(r.Body), len(d.body))
	if len(r.Body) == len(rest) {
		*ds = slices.Delete(*ds, i, i+1)
	}
	return r
}

// DropIfSlow ends the download for which a user asks, if it is slow. Its owner calls it while other requests wait for the memory.
func (ds *Downloads) DropIfSlow(q message.Request, now time.Duration) {
	*ds = slices.DeleteFunc(*ds, func(d download) bool {
		return q.ByUser && d.handle == q.Download && IsSlowTransfer(now-d.began, d.fetched)
	})
}

// nextPiece answers a request for a piece of a download.
func (p *Peer) nextPiece(ctx actors.Context, q message.Request, c client) {
	if p.readsAwaitDownloads() || p.work.heavySince > p.work.granted {
		p.downloads.DropIfSlow(q, ctx.Now())
	}
	r := p.downloads.Fetch(q, ctx.Now())
	if len(r.Body) == 0 {
		ctx.Mark(markDownloadGone)
	}
	r.Leader = p.status.Leader
	c.Send(ctx, r)
	p.slowReplies.Track(ctx, c.ReturnAddress, &r)
}

// keep restarts the timeout of a download, if there is one with that handle.
func (ds Downloads) keep(handle uint64, now time.Duration) {
	if i := slices.IndexFunc(ds, func(d download) bool { return d.handle == handle }); i >= 0 {
		ds[i].expires = now + downloadTimeout
	}
}

// Expire drops the downloads that nobody fetches.
func (ds *Downloads) Expire(now time.Duration) {
	*ds = slices.DeleteFunc(*ds, func(d download) bool { return d.expires <= now })
}

// expireDownloads drops the downloads that nobody fetches. If slow reads have waited for that memory, their clients may
// be gone too, and each such read would hold up the others for another timeout. So they are all refused, and the clients
// that still wait repeat them.
func (p *Peer) expireDownloads(ctx actors.Context) {
	if p.downloads.deadline() > p.input.Now {
		return
	}
	if p.downloadsFull() {
		p.reads.removeIf(forSlowTurn, func(r *read) bool {
			if !r.isForWaitlist() {
				p.answerRead(ctx, r, overloaded)
			}
			return !r.isForWaitlist()
		})
	}
	p.downloads.Expire(p.input.Now)
}

// deadline returns when the next download expires.
func (ds Downloads) deadline() time.Duration {
	next := raft.Never
	for _, d := range ds {
		next = min(next, d.expires)
	}
	return next
}

// Bytes returns the total length of the downloads.
func (ds Downloads) Bytes() (total int) {
	for _, d := range ds {
		total += len(d.body)
	}
	return total
}

// downloadsFull reports whether the downloads take so much memory that slow reads have to wait.
func (p *Peer) downloadsFull() bool {
	return p.downloads.Bytes() >= p.queueBytes(maxDownloadBytes)
}
