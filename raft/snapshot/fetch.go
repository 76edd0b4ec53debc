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

// A fetch gets a snapshot from another node, for a peer of this one.
type fetch struct {
	key
	manager *Manager
	from    actors.NodeID // the node that has it
	to      actors.Ref    // the peer
	allowed int           // how many more bytes may go into the reserve

	// The rest is for a fetch that runs.
	file   *file            // nil before
	header header           // zero until the first piece came
	pieces int              // of the whole file; 0 until the first came
	next   int              // the first piece that was not handed to file
	window []requestedPiece // from next on, in order

	lastProgress  time.Duration // when the last answer came or the last piece was written
	retryInterval time.Duration // how long to wait for an answer
	timedOut      bool          // the last request had no answer in time
}

// maxWindow limits the pieces of a fetch that were requested and are not on the disk yet: enough
// to keep a link of 100 Mbit/s busy over round trips of 100 ms, few enough for memory.
const maxWindow = 8

type requestedPiece struct {
	asked time.Duration
	data  []byte // nil until it came
}

func (p requestedPiece) missing() bool { return p.data == nil }

// fetch begins to fetch a snapshot, or lets it wait for its turn. A group has one fetch. While it
// makes progress it is not replaced, even by a newer snapshot: a state that takes longer to
// send than the next one to capture would never arrive.
func (mgr *Manager) fetch(ctx actors.Context, from actors.Ref, m Fetch) {
	assert(m.Group != 0 && m.Index != 0, "fetch of snapshot %v", m.key())
	wanted := &fetch{key: m.key(), manager: mgr, from: m.From, to: from, allowed: m.Replaces}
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
		if len(mgr.fetches) >= mgr.config.Downloads {
			ctx.Mark(markWaitsItsTurn)
		}
		mgr.fetches = append(mgr.fetches, wanted)
		return
	}
	switch f := mgr.fetches[i]; {
	case f.key == wanted.key && f.from == wanted.from:
		f.to = wanted.to
	case f.pieces > 0 && !f.timedOut:
		ctx.Mark(markNewerIgnored)
	case f.key == wanted.key && f.file != nil: // go on with what another node has
		ctx.Mark(markOtherSender)
		f.sendDone(ctx)
		f.from, f.to = wanted.from, wanted.to
		f.progressed(ctx)
		f.requestMissing(ctx, 0)
	default:
		ctx.Mark(markNewerInstead)
		f.stop(ctx)
		mgr.fetches[i] = wanted
	}
}

// running returns the fetches that run, or may start.
func (mgr *Manager) running() []*fetch {
	return mgr.fetches[:min(len(mgr.fetches), mgr.config.Downloads)]
}

// startFetches starts the fetches whose turn has come. While they waited, the snapshot may have
// been captured here.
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

// requestMore requests pieces until the window is full. How many there are is known with the
// first.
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

// requestMissing repeats the requests that have waited for so long.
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

// pieceReceived takes an answer of another node. It may be repeated, late, or to a request of an
// earlier fetch.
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
		f.window[i].asked = ctx.Now()
		f.progressed(ctx)
	case m.Answer == Gone:
		ctx.Mark(markGone)
		f.giveUp(ctx, fmt.Errorf("node %v: %w", f.from, ErrGone))
	case m.Answer == Sent && m.valid():
		for later := i + 1; later < len(f.window); later++ { // these pieces may have waited behind this one
			f.window[later].asked = ctx.Now()
		}
		f.accept(ctx, &f.window[i], m)
	default:
		mgr.ignore(ctx, from, m)
	}
}

// accept takes the data of a piece and writes all pieces that are complete up to it.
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
		f.header, f.pieces = h, m.Pieces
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

// fits counts a piece, and reports whether the disk has space for it.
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
	return f.allowed >= -int(space.Reserved/64) // even the snapshot of an empty state has some length
}

// spaceError returns why a piece did not fit. While captures use space, that does not show that the node needs more.
func (mgr *Manager) spaceError() error {
	if mgr.keepFree.ForCaptures > 0 {
		return errCapturesFirst
	}
	return ErrNoSpace
}

var errCapturesFirst = errors.New("this node's own snapshots need the free disk space first")

// progressed starts all timeouts anew.
func (f *fetch) progressed(ctx actors.Context) {
	f.lastProgress, f.retryInterval, f.timedOut = ctx.Now(), f.manager.config.RetryInterval, false
}

// checkFetches repeats requests that had no answer, and gives up fetches that have made no
// progress for long.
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

// oldestRequest returns when the piece was requested that has been missing longest, if any is.
func (f *fetch) oldestRequest() (asked time.Duration, waits bool) {
	for _, p := range f.window {
		if p.missing() && (!waits || p.asked < asked) {
			asked, waits = p.asked, true
		}
	}
	return asked, waits
}

// deadline is when checkFetches has something to do for f.
func (f *fetch) deadline() time.Duration {
	oldest, waits := f.oldestRequest()
	if !waits {
		return never
	}
	return min(f.lastProgress+f.manager.config.FetchTimeout, oldest+f.retryInterval)
}

// pieceWritten implements fileWriter. A slow disk counts as progress: it is not the other node's
// fault.
func (f *fetch) pieceWritten(ctx actors.Context) {
	f.lastProgress = ctx.Now()
	f.requestMore(ctx)
}

// sealed implements fileWriter.
func (f *fetch) sealed(ctx actors.Context) {
	assert(f.file.pieces == f.pieces, "%d of %d pieces of %v came", f.file.pieces, f.pieces, f.key)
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

// giveUp ends a fetch with an error and removes what came.
func (f *fetch) giveUp(ctx actors.Context, err error) {
	f.manager.cancel(ctx, f)
	f.respondFailed(ctx, err)
}

// cancel ends a fetch without an answer.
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

// respondFetched tells a peer that the snapshot it asked for is here.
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
	failures uint64 // in a row
	until    time.Duration
}

// respondFailed tells the peer that the fetch has failed, and sets its backoff. Only the 1st, 2nd,
// 4th, 8th failure in a row and so on are logged.
func (f *fetch) respondFailed(ctx actors.Context, err error) {
	mgr := f.manager
	b := mgr.backoffs[f.group]
	b.key, b.from = f.key, f.from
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
