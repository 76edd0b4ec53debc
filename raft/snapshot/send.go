package snapshot

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// These limits bound the memory that other nodes' requests can use. A correct manager never has more than maxWindow
// requests outstanding for a snapshot.
const (
	maxRequests       = 16   // pending requests per upload
	maxUploadsPerNode = 16   // uploads to one node, including queued ones
	maxUploads        = 1024 // uploads to all nodes, including queued ones
)

// uploads are the snapshots that other nodes fetch from this one. One piece is read at a time,
// and the uploads take turns.
type uploads struct {
	rate    rateLimit
	queue   []*upload // in order of arrival; see [uploads.running]
	turn    uint64    // counts the pieces that have been started
	reading bool      // a piece is being read

	// unserved are the uploads that ended before their turn, usually because a newer snapshot replaced theirs. The next
	// upload to the same node takes such a place. It could otherwise be sent to the end of the queue again and again.
	unserved []*upload
}

// An upload sends a snapshot to another node.
type upload struct {
	node       actors.NodeID
	key        key
	queuedAt   time.Duration // when the node began to wait
	started    bool
	requests   []PieceRequest // not answered yet, in the order received
	lastActive time.Duration  // when the last request arrived or the last piece was sent
	lastTurn   uint64         // uploads.turn when its last piece was started
	sent       []sentPiece    // the most recently sent pieces, which may still be in transit

	// patience is how much longer the upload may wait for its receiver's requests, in total, before it counts as slow.
	patience time.Duration
}

type sentPiece struct {
	request PieceRequest
	transit actors.Transit
}

// isOnLink reports whether the requested piece has been sent and is still in transit, in which case a second copy would
// only queue behind it. If the link is making progress, isOnLink also tells the other node to wait.
func (up *upload) isOnLink(ctx actors.Context, m PieceRequest) bool {
	i := slices.IndexFunc(up.sent, func(p sentPiece) bool { return p.request == m })
	if i < 0 {
		return false
	}
	if up.sent[i].transit.Moves(actors.BulkLane(ctx, up.node)) {
		sendAnswer(ctx, up.node, m, Wait)
	}
	return !up.sent[i].transit.Ended()
}

// noteSent starts tracking the transit of a piece that was just sent.
func (up *upload) noteSent(ctx actors.Context, m PieceRequest, bytes int) {
	up.sent = slices.DeleteFunc(up.sent, func(p sentPiece) bool { return p.request == m })
	up.sent = append(up.sent[max(len(up.sent)-maxRequests+1, 0):], sentPiece{m, actors.TransitOf(ctx, up.node, bytes)})
}

// running returns the uploads that are running or may start. A receiver with a slow link or disk leaves most of the rate
// unused and would hold up the queue, so up to limit slow uploads do not count.
func (u *uploads) running(limit int) []*upload {
	count := limit
	for i := 0; i < min(len(u.queue), count) && count < 2*limit; i++ {
		if u.queue[i].patience < 0 {
			count++
		}
	}
	for count < len(u.queue) && u.queue[count].started {
		count++
	}
	return u.queue[:min(len(u.queue), count)]
}

// uses reports whether the snapshot is being sent.
func (u *uploads) uses(k key) bool {
	return slices.ContainsFunc(u.queue, func(up *upload) bool { return up.key == k && up.started })
}

func (u *uploads) find(node actors.NodeID, k key) *upload {
	for _, up := range u.queue {
		if up.node == node && up.key == k {
			return up
		}
	}
	return nil
}

// add queues a new upload behind those that run or have waited longer. It returns nil if the queue is full.
func (u *uploads) add(node actors.NodeID, k key, now time.Duration) *upload {
	sameNode := 0
	for _, up := range u.queue {
		if up.node == node {
			sameNode++
		}
	}
	if sameNode >= maxUploadsPerNode || len(u.queue) >= maxUploads {
		return nil
	}
	up := &upload{node: node, key: k, queuedAt: now}
	if i := slices.IndexFunc(u.unserved, func(earlier *upload) bool { return earlier.node == node }); i >= 0 {
		up.queuedAt = u.unserved[i].queuedAt
		u.unserved = slices.Delete(u.unserved, i, i+1)
	}
	at := len(u.queue)
	for at > 0 && !u.queue[at-1].started && u.queue[at-1].queuedAt > up.queuedAt {
		at--
	}
	u.queue = slices.Insert(u.queue, at, up)
	return up
}

func (u *uploads) remove(up *upload) {
	u.queue = slices.DeleteFunc(u.queue, func(other *upload) bool { return other == up })
	if up != nil && !up.started && len(u.unserved) < maxUploads {
		u.unserved = append(u.unserved, up)
	}
}

// pieceRequested queues a request from another node for [Manager.advanceUploads]. It replies immediately if the node
// has to wait or the snapshot is gone.
func (mgr *Manager) pieceRequested(ctx actors.Context, from actors.Ref, m PieceRequest) {
	up := mgr.uploads.find(from.Node, m.key())
	f := mgr.files[m.key()]
	switch {
	case m.Done:
		mgr.uploads.remove(up)
		return
	case mgr.withheld[m.Group]:
		sendAnswer(ctx, from.Node, m, Gone)
		return
	case !f.intact():
		mgr.uploads.remove(up)
		sendAnswer(ctx, from.Node, m, Gone)
		mgr.reportDamage(ctx, f)
		return
	case up != nil && !up.started && f.removing: // the node should wait for the newer snapshot, or it would miss its turn
		mgr.endUpload(ctx, up)
		return
	case up == nil && f.removing:
		sendAnswer(ctx, from.Node, m, Gone)
		return
	case up == nil:
		up = mgr.uploads.add(from.Node, m.key(), ctx.Now())
	}
	if up != nil {
		if up.started && len(up.requests) == 0 {
			up.patience -= ctx.Now() - up.lastActive
		}
		up.lastActive = ctx.Now()
		if len(up.requests) < maxRequests && !slices.Contains(up.requests, m) && !up.isOnLink(ctx, m) {
			up.requests = append(up.requests, m)
		}
	}
	if up == nil || !slices.Contains(mgr.uploads.running(mgr.config.Uploads), up) {
		ctx.Mark(markToldToWait)
		sendAnswer(ctx, from.Node, m, Wait)
	}
}

// sendAnswer sends an answer without data.
func sendAnswer(ctx actors.Context, node actors.NodeID, m PieceRequest, a Answer) {
	ctx.Send(actors.Ref{Node: node, Name: Name}, Piece{
		Group: m.Group, Index: m.Index, Term: m.Term, Number: m.Number, Copy: m.Copy, Answer: a,
	})
}

// advanceUploads ends idle uploads, starts those whose turn has come, and reads the next piece
// if the rate limit allows it.
func (mgr *Manager) advanceUploads(ctx actors.Context) {
	u, now := &mgr.uploads, ctx.Now()
	before := len(u.queue)
	isIdle := func(up *upload) bool { return now >= up.lastActive+mgr.config.IdleTimeout }
	u.queue, u.unserved = slices.DeleteFunc(u.queue, isIdle), slices.DeleteFunc(u.unserved, isIdle)
	if len(u.queue) < before {
		ctx.Mark(markIdlePlace)
	}
	for i := 0; i < len(u.running(mgr.config.Uploads)); {
		up := u.queue[i]
		if f := mgr.files[up.key]; !up.started && (!f.intact() || f.removing) {
			mgr.endUpload(ctx, up)
			continue
		}
		if !up.started {
			up.started, up.patience = true, mgr.config.IdleTimeout
		}
		i++
	}
	if !u.reading && now >= u.rate.nextSend {
		if up := u.next(mgr.config.Uploads); up != nil {
			mgr.readNext(ctx, up)
		}
	}
}

func (mgr *Manager) withhold(ctx actors.Context, group raft.GroupID) {
	mgr.withheld[group] = true
	for _, up := range slices.Clone(mgr.uploads.queue) {
		if up.key.group == group {
			mgr.endUpload(ctx, up)
		}
	}
}

// endUpload tells the other node that the snapshot is gone.
func (mgr *Manager) endUpload(ctx actors.Context, up *upload) {
	mgr.uploads.remove(up)
	for _, m := range up.requests {
		sendAnswer(ctx, up.node, m, Gone)
	}
}

// next returns the least recently served upload that is running and has a pending request, or nil.
func (u *uploads) next(limit int) *upload {
	var next *upload
	for _, up := range u.running(limit) {
		if len(up.requests) > 0 && (next == nil || up.lastTurn < next.lastTurn) {
			next = up
		}
	}
	return next
}

// readNext reads and sends the oldest requested piece of an upload.
func (mgr *Manager) readNext(ctx actors.Context, up *upload) {
	u, f, m := &mgr.uploads, mgr.files[up.key], up.requests[0]
	u.turn++
	up.lastTurn = u.turn
	if !f.intact() {
		mgr.endUpload(ctx, up)
		return
	}
	u.reading = true
	mgr.withHeader(ctx, f, func(ctx actors.Context, err error) {
		switch {
		case err != nil:
			u.reading = false
			mgr.readFailed(ctx, up, err)
		case (m.Copy != 0 && m.Copy != f.header.copy) || m.Number >= f.pieces: // the request is for another copy, or out of range
			u.reading = false
			mgr.endUpload(ctx, up)
		default:
			mgr.read(ctx, f, m.Number, func(ctx actors.Context, r actors.FileRead) {
				u.reading = false
				mgr.sendPiece(ctx, up, m, r, f.header.copy)
			})
		}
	})
}

// sendPiece sends a piece that was read, unless the upload has ended meanwhile.
func (mgr *Manager) sendPiece(ctx actors.Context, up *upload, m PieceRequest, r actors.FileRead, copy uint64) {
	switch {
	case !slices.Contains(mgr.uploads.queue, up):
	case r.Err != nil:
		mgr.readFailed(ctx, up, r.Err)
	default:
		up.requests = up.requests[1:]
		up.lastActive = ctx.Now()
		mgr.uploads.rate.spend(ctx.Now(), len(r.Data))
		ctx.Send(actors.Ref{Node: up.node, Name: Name}, Piece{
			Group: m.Group, Index: m.Index, Term: m.Term, Number: m.Number,
			Copy: copy, Answer: Sent, Pieces: r.Pieces, Data: r.Data, recycler: r.Recycler,
		})
		up.noteSent(ctx, m, len(r.Data))
	}
}

// readFailed ends the upload if its file is missing, damaged or in an unsupported format. Any other error may be
// temporary, so the request is dropped and the other node retries it later.
func (mgr *Manager) readFailed(ctx actors.Context, up *upload, err error) {
	switch {
	case errors.Is(err, actors.ErrNoFile) || errors.Is(err, actors.ErrCorrupt) || errors.Is(err, errVersion):
		mgr.endUpload(ctx, up)
	case len(up.requests) > 0:
		up.requests = up.requests[1:]
	}
}

// deadline returns when advanceUploads must next run.
func (u *uploads) deadline(c Config, now time.Duration) time.Duration {
	first := never
	for _, up := range u.queue {
		first = min(first, up.lastActive+c.IdleTimeout)
	}
	if !u.reading && u.next(c.Uploads) != nil {
		first = min(first, max(u.rate.nextSend, now))
	}
	return first
}

// A rateLimit spreads what is sent evenly over time, without bursts.
type rateLimit struct {
	bytesPerSecond int           // 0 is no limit
	nextSend       time.Duration // when the next piece may be sent
}

// maxLateness is how late a timer may be without a loss of throughput.
const maxLateness = 5 * time.Millisecond

// spend counts bytes that are sent now.
func (r *rateLimit) spend(now time.Duration, bytes int) {
	if r.bytesPerSecond > 0 {
		r.nextSend = max(r.nextSend, now-maxLateness) + time.Duration(bytes)*time.Second/time.Duration(r.bytesPerSecond)
	}
}
