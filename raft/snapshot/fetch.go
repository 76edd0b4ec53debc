package snapshot

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A fetch downloads a snapshot from another node for a local peer.
type fetch struct {
	key
	manager *Manager
	from    actors.NodeID // the node that has the snapshot
	to      actors.Ref    // the peer that requested it
	allowed int           // how many more bytes may be written into the disk's reserved space
	needed  bool          // see [Fetch.Needed]
	queued  bool          // it has had to wait for its turn, and has not received a piece yet

	// The remaining fields apply once the fetch has started.
	file   *file            // nil until the fetch starts
	header header           // zero until the first piece arrives
	pieces int              // total pieces in the file; 0 until the first piece arrives
	next   int              // the first piece that has not been passed to file
	window []requestedPiece // the requested pieces, starting at next

	lastProgress  time.Duration // when the last response arrived or the last piece was written
	retryInterval time.Duration // how long to wait for a response
	timedOut      bool          // the last request timed out
}

// maxWindow limits the pieces of a fetch that have been requested and are not on disk yet. It keeps a 100 Mbit/s link
// with a 100 ms round trip busy, and bounds memory use.
const maxWindow = 8

type requestedPiece struct {
	asked time.Duration
	data  []byte // nil until the piece arrives
}

func (p requestedPiece) missing() bool { return p.data == nil }

// fetch starts or queues the download of a snapshot. Each group has at most one fetch. A fetch that is replaced keeps its
// place in the queue.
func (mgr *Manager) fetch(ctx actors.Context, from actors.Ref, m Fetch) {
	assert(m.Group != 0 && m.Index != 0, "fetch of snapshot %v", m.key())
	wanted := &fetch{key: m.key(), manager: mgr, from: m.From, to: from, allowed: m.Replaces, needed: m.Needed}
	if f := mgr.files[m.key()]; f.intact() {
		ctx.Mark(markHereAlready)
		mgr.respondFetched(ctx, f, from)
		return
	}
	if b := mgr.backoffs[m.Group]; b.key == wanted.key && b.from == m.From && ctx.Now() < b.until {
		ctx.Mark(markPauses)
		return
	}
	i := slices.IndexFunc(mgr.fetches, func(f *fetch) bool { return f.group == m.Group })
	if i < 0 {
		if mgr.backoffs[m.Group].lackedSpace && !wanted.mayFit(ctx, m.Bytes) {
			wanted.respondFailed(ctx, mgr.spaceError())
			return
		}
		if len(mgr.fetches) >= mgr.config.Downloads {
			ctx.Mark(markWaitsItsTurn)
			wanted.queued = true
		}
		mgr.fetches = append(mgr.fetches, wanted)
		return
	}
	switch f := mgr.fetches[i]; {
	case f.key == wanted.key && f.from == wanted.from:
		f.to, f.needed = wanted.to, wanted.needed
	case f.isWorthFinishing(m):
		ctx.Mark(markNewerIgnored)
	case f.key == wanted.key && f.file != nil: // continue the same snapshot from another node
		ctx.Mark(markOtherSender)
		f.sendDone(ctx)
		f.from, f.to = wanted.from, wanted.to
		f.progressed(ctx)
		f.requestMissing(ctx, 0)
	default:
		ctx.Mark(markNewerInstead)
		f.stop(ctx)
		wanted.queued = i >= mgr.config.Downloads
		mgr.fetches[i] = wanted
	}
}

// isWorthFinishing reports whether f continues although another snapshot is offered. If every offer replaced it, a snapshot
// that takes longer to send than the next one takes to capture would never arrive.
func (f *fetch) isWorthFinishing(offer Fetch) bool {
	if f.pieces == 0 || offer.LogFirst > f.index+1 {
		return false
	}
	senderKeepsLog := offer.LogFirst != 0 && offer.From == f.from
	return !f.timedOut || senderKeepsLog
}

func (mgr *Manager) progress(g raft.GroupID) Progress {
	switch f := mgr.fetchOf(g); {
	case f == nil:
		return Progress{LacksSpace: mgr.backoffs[g].lackedSpace}
	case f.pieces == 0:
		return Progress{Index: f.index, Queued: f.queued}
	default:
		return Progress{Index: f.index, Received: f.next - len(f.file.pending.pieces), Pieces: f.pieces}
	}
}

// running returns the fetches that are running or may start.
func (mgr *Manager) running() []*fetch {
	return mgr.fetches[:min(len(mgr.fetches), mgr.config.Downloads)]
}

// startFetches starts the queued fetches that are within the limit. A snapshot may have been captured locally while its
// fetch was queued.
func (mgr *Manager) startFetches(ctx actors.Context) {
	for i := 0; i < len(mgr.running()); {
		f := mgr.fetches[i]
		if f.file != nil {
			i++
			continue
		}
		switch there := mgr.files[f.key]; {
		case there.intact():
			mgr.respondFetched(ctx, there, f.to)
			mgr.fetches = slices.Delete(mgr.fetches, i, i+1)
		case captureOf(there) != nil:
			f.respondFailed(ctx, ErrBusy)
			mgr.fetches = slices.Delete(mgr.fetches, i, i+1)
		default:
			f.file = mgr.newFile(f.key, f)
			f.file.use = fetchedFile
			mgr.advanceFile(ctx, f.file)
			f.progressed(ctx)
			f.requestMore(ctx)
			i++
		}
	}
}

// requestMore requests pieces until the window is full. It requests only the first piece until the response has
// reported the number of pieces.
func (f *fetch) requestMore(ctx actors.Context) {
	for len(f.window)+len(f.file.pending.pieces) < maxWindow {
		number := f.next + len(f.window)
		if number >= max(f.pieces, 1) {
			return
		}
		f.window = append(f.window, requestedPiece{asked: ctx.Now()})
		f.send(ctx, PieceRequest{Number: number, Copy: f.header.copy})
	}
}

// requestMissing resends the requests that have been unanswered for at least waited.
func (f *fetch) requestMissing(ctx actors.Context, waited time.Duration) {
	now := ctx.Now()
	for i := range f.window {
		if p := &f.window[i]; p.missing() && now >= p.asked+waited {
			p.asked = now
			f.send(ctx, PieceRequest{Number: f.next + i, Copy: f.header.copy})
		}
	}
}

// sendDone tells the other node that no more pieces are wanted. If the message is lost, the
// upload ends by its idle timeout.
func (f *fetch) sendDone(ctx actors.Context) {
	f.send(ctx, PieceRequest{Copy: f.header.copy, Done: true})
}

func (f *fetch) send(ctx actors.Context, m PieceRequest) {
	m.Group, m.Index, m.Term = f.group, f.index, f.term
	ctx.Send(actors.Ref{Node: f.from, Name: Name}, m)
}

// pieceReceived handles a response from another node. It may be a duplicate, be late, or belong to an earlier fetch.
func (mgr *Manager) pieceReceived(ctx actors.Context, from actors.Ref, m Piece) {
	f := mgr.fetchOf(m.Group)
	if f == nil || f.key != m.key() || f.from != from.Node {
		return
	}
	i := m.Number - f.next
	if i < 0 || i >= len(f.window) || !f.window[i].missing() || (f.header.copy != 0 && m.Copy != f.header.copy) {
		return
	}
	switch {
	case m.Answer == Wait:
		f.window[i].asked, f.queued = ctx.Now(), f.pieces == 0
		f.progressed(ctx)
	case m.Answer == Gone && f.queued: // the offer of the newer snapshot should arrive before the request is repeated
		f.queued = false
	case m.Answer == Gone:
		ctx.Mark(markGone)
		f.giveUp(ctx, fmt.Errorf("node %v: %w", f.from, ErrGone))
	case m.Answer == Sent && m.valid():
		for later := i + 1; later < len(f.window); later++ { // these pieces may have been queued behind this one
			f.window[later].asked = ctx.Now()
		}
		f.accept(ctx, &f.window[i], m)
	default:
		mgr.ignore(ctx, from, m)
	}
}

// accept stores the data of a piece, and writes the consecutive pieces at the start of the window that have arrived.
func (f *fetch) accept(ctx actors.Context, p *requestedPiece, m Piece) {
	if f.pieces == 0 {
		h, err := checkHeader(f.key, m.Data)
		if err == nil && h.copy != m.Copy {
			err = fmt.Errorf("%w: copy %x in the header of copy %x", ErrMalformed, m.Copy, h.copy)
		}
		if err != nil {
			f.giveUp(ctx, fmt.Errorf("node %v: %w", f.from, err))
			return
		}
		f.header, f.pieces, f.queued = h, m.Pieces, false
	}
	if m.Pieces != f.pieces {
		f.manager.ignore(ctx, actors.Ref{Node: f.from, Name: Name}, m)
		return
	}
	if !f.fits(ctx, len(m.Data)) {
		f.giveUp(ctx, f.manager.spaceError())
		return
	}
	p.data = m.Data
	if f.timedOut {
		ctx.Mark(markResumed)
	}
	f.progressed(ctx)
	w := f.file.pending
	for len(f.window) > 0 && !f.window[0].missing() {
		w.pieces = append(w.pieces, f.window[0].data)
		f.window = f.window[1:]
		f.next++
	}
	w.last = f.next == f.pieces
	f.manager.advanceFile(ctx, f.file)
	f.requestMore(ctx)
}

// slackShare gives every fetch a part of the reserved space, since even an empty state's snapshot takes space.
const slackShare = 64

// mayKeep returns how much of the reserved space the fetch may use beyond what it replaces.
func (f *fetch) mayKeep(space actors.Space) int64 {
	if f.needed {
		return space.Reserved / 2
	}
	return space.Reserved / slackShare
}

// fits reports whether the disk has space for a piece, and charges it to f.allowed if it uses the reserved space.
func (f *fetch) fits(ctx actors.Context, bytes int) bool {
	space, keep := actors.SpaceOf(ctx.Disk()), f.manager.keepFree
	switch {
	case space.Capacity == 0:
		return true
	case space.Available()-int64(bytes) < keep.ForCaptures:
		return false
	case space.Free-int64(bytes) >= keep.Bytes:
		return true
	}
	f.allowed -= bytes
	return f.allowed >= -int(f.mayKeep(space))
}

// mayFit predicts whether [fetch.fits] accepts all pieces of a snapshot.
func (f *fetch) mayFit(ctx actors.Context, bytes int) bool {
	space, keep := actors.SpaceOf(ctx.Disk()), f.manager.keepFree
	usable := max(space.Free-keep.Bytes, 0) + int64(f.allowed) + f.mayKeep(space)
	return space.Capacity == 0 || int64(bytes) <= min(usable, space.Available()-keep.ForCaptures)
}

// spaceError returns the error for a piece that did not fit. While local captures are using space, the shortage does
// not mean that the disk is too small.
func (mgr *Manager) spaceError() error {
	if mgr.keepFree.ForCaptures > 0 {
		return errCapturesFirst
	}
	return ErrNoSpace
}

var errCapturesFirst = errors.New("this node's own snapshots need the free disk space first")

// progressed resets the timeouts.
func (f *fetch) progressed(ctx actors.Context) {
	f.lastProgress, f.retryInterval, f.timedOut = ctx.Now(), f.manager.config.RetryInterval, false
}

// checkFetches resends unanswered requests, and abandons fetches that have made no progress for Config.FetchTimeout.
func (mgr *Manager) checkFetches(ctx actors.Context) {
	now := ctx.Now()
	for _, f := range slices.Clone(mgr.running()) {
		oldest, waits := f.oldestRequest()
		switch {
		case !waits:
		case now-f.lastProgress >= mgr.config.FetchTimeout:
			ctx.Mark(markSilent)
			f.giveUp(ctx, fmt.Errorf("node %v: %w", f.from, ErrTimeout))
		case now >= oldest+f.retryInterval:
			ctx.Mark(markAskedAgain)
			f.requestMissing(ctx, f.retryInterval)
			f.timedOut, f.retryInterval = true, min(2*f.retryInterval, mgr.config.IdleTimeout/2)
		}
	}
}

// oldestRequest returns the time of the oldest unanswered request, and whether there is one.
func (f *fetch) oldestRequest() (asked time.Duration, waits bool) {
	for _, p := range f.window {
		if p.missing() && (!waits || p.asked < asked) {
			asked, waits = p.asked, true
		}
	}
	return asked, waits
}

// deadline returns when checkFetches must next look at f.
func (f *fetch) deadline() time.Duration {
	oldest, waits := f.oldestRequest()
	if !waits {
		return never
	}
	return min(f.lastProgress+f.manager.config.FetchTimeout, oldest+f.retryInterval)
}

// pieceWritten implements fileWriter. A completed write counts as progress, so that a slow local disk does not time out
// the fetch.
func (f *fetch) pieceWritten(ctx actors.Context) {
	f.lastProgress = ctx.Now()
	f.requestMore(ctx)
}

// sealed implements fileWriter. It responds without reading the header from the disk. During that read, another offer would
// start a new fetch, and the leader would drop the entries that follow this snapshot.
func (f *fetch) sealed(ctx actors.Context) {
	assert(f.file.pieces == f.pieces, "%d of %d pieces of %v came", f.file.pieces, f.pieces, f.key)
	f.file.header = f.header
	f.manager.removeFetch(f)
	delete(f.manager.backoffs, f.group)
	f.sendDone(ctx)
	f.manager.respondFetched(ctx, f.file, f.to)
}

// failed implements fileWriter.
func (f *fetch) failed(ctx actors.Context, err error) {
	f.manager.removeFetch(f)
	f.sendDone(ctx)
	f.respondFailed(ctx, err)
}

// giveUp fails a fetch and removes its partial file.
func (f *fetch) giveUp(ctx actors.Context, err error) {
	f.manager.cancel(ctx, f)
	f.respondFailed(ctx, err)
}

// cancel ends a fetch without notifying the peer.
func (mgr *Manager) cancel(ctx actors.Context, f *fetch) {
	mgr.removeFetch(f)
	f.stop(ctx)
}

// stop removes what a fetch has written.
func (f *fetch) stop(ctx actors.Context) {
	if f.file != nil {
		f.sendDone(ctx)
		f.manager.discardFile(ctx, f.file)
	}
}

func (mgr *Manager) removeFetch(f *fetch) {
	mgr.fetches = slices.DeleteFunc(mgr.fetches, func(other *fetch) bool { return other == f })
}

// fetchOf returns the fetch of a group, or nil.
func (mgr *Manager) fetchOf(g raft.GroupID) *fetch {
	for _, f := range mgr.fetches {
		if f.group == g {
			return f
		}
	}
	return nil
}

// respondFetched tells a peer that the snapshot it requested is available locally.
func (mgr *Manager) respondFetched(ctx actors.Context, f *file, to actors.Ref) {
	f.removing = false
	mgr.withHeader(ctx, f, func(ctx actors.Context, err error) {
		answer := Fetched{Group: f.group, Snapshot: f.header.snapshot, Err: err}
		if err != nil {
			answer.Snapshot = f.position()
		}
		ctx.Send(to, answer)
	})
}

// A backoff keeps a group from fetching the same snapshot from the same node again too soon
// after a failure. Leaders repeat their offers many times a second. Another snapshot, or another
// node, is tried at once.
type backoff struct {
	key      key
	from     actors.NodeID
	failures uint64 // consecutive failures
	until    time.Duration
	// lackedSpace says that the last failure was for lack of disk space.
	lackedSpace bool
}

// respondFailed tells the peer that the fetch has failed, and sets the group's backoff. It logs a failure only if the
// number of consecutive failures is a power of two.
func (f *fetch) respondFailed(ctx actors.Context, err error) {
	mgr := f.manager
	b := mgr.backoffs[f.group]
	b.key, b.from = f.key, f.from
	b.lackedSpace = errors.Is(err, ErrNoSpace) || errors.Is(err, errCapturesFirst)
	b.failures++
	pause := mgr.config.RetryInterval
	for n := b.failures; n > 1 && pause < mgr.config.IdleTimeout; n-- {
		pause *= 2
	}
	half := min(pause, mgr.config.IdleTimeout) / 2
	b.until = ctx.Now() + half + time.Duration(ctx.Rand()%uint64(half))
	mgr.backoffs[f.group] = b
	if bits.OnesCount64(b.failures) == 1 {
		ctx.Log().Warn("cannot fetch a snapshot", "file", f.key.name(), "from", f.from,
			"err", err, "failures", b.failures)
	}
	ctx.Send(f.to, Fetched{Group: f.group, Snapshot: f.position(), Err: err})
}
