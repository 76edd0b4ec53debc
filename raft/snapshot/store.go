package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A capture is a snapshot that a local peer is writing.
type capture struct {
	file     *file
	to       actors.Ref // the peer
	snapshot raft.Snapshot
	pieces   int    // received so far
	spare    []byte // see [Written.Spare]
}

// write handles the next piece of a capture. The first piece creates the file and its header.
func (mgr *Manager) write(ctx actors.Context, from actors.Ref, m Write) {
	assert(m.Group != 0 && m.Snapshot.Index != 0, "a snapshot of nothing: %v of group %d", m.Snapshot, m.Group)
	assert(len(m.Piece) <= actors.MaxPieceBytes, "a piece of %d bytes", len(m.Piece))
	assert(len(m.Piece) > 0 || m.Last, "an empty piece that is not the last")
	answer := Written{Group: m.Group, Snapshot: m.Snapshot, Pieces: m.Number + 1}
	f := mgr.files[m.key()]
	c := captureOf(f)
	switch {
	case m.Number > 0 && (c == nil || c.pieces != m.Number || f.pending.last || m.Number >= maxPieces-1):
		answer.Err = fmt.Errorf("piece %d of %v: %w", m.Number, m.key(), ErrOutOfOrder)
		ctx.Send(from, answer)
		return
	case m.Number > 0:
	case f.intact(): // captured or fetched before a restart, but not recorded in the journal
		ctx.Mark(markCapturedAlready)
		f.removing, f.unused = false, false
		answer.Done = true
		ctx.Send(from, answer)
		return
	case f != nil && f.pending != nil && c == nil: // it is being fetched
		answer.Err = ErrBusy
		ctx.Send(from, answer)
		return
	default:
		c = &capture{to: from, snapshot: m.Snapshot}
		f = mgr.newFile(m.key(), c)
		c.file = f
		h := header{group: m.Group, copy: ctx.Rand() | 1, snapshot: m.Snapshot, witness: m.Witness}
		f.pending.pieces = append(f.pending.pieces, h.appendTo(nil))
	}
	c.pieces++
	f.pending.last = m.Last
	if len(m.Piece) > 0 {
		f.pending.pieces = append(f.pending.pieces, m.Piece)
	}
	mgr.advanceFile(ctx, f)
}

// captureOf returns the capture that writes f, or nil.
func captureOf(f *file) *capture {
	if f == nil || f.pending == nil {
		return nil
	}
	c, _ := f.pending.writer.(*capture)
	return c
}

// pieceWritten implements fileWriter. The peer gets its answer when all pieces are written.
func (c *capture) pieceWritten(ctx actors.Context) {
	if w := c.file.pending; len(w.pieces) == 0 && !w.last {
		c.answer(ctx, false, nil)
	}
}

// sealed implements fileWriter.
func (c *capture) sealed(ctx actors.Context) { c.answer(ctx, true, nil) }

// failed implements fileWriter.
func (c *capture) failed(ctx actors.Context, err error) {
	ctx.Log().Warn("cannot write a snapshot", "file", c.file.name(), "err", err)
	c.answer(ctx, false, err)
}

func (c *capture) answer(ctx actors.Context, done bool, err error) {
	ctx.Send(c.to, Written{Group: c.file.group, Snapshot: c.snapshot, Pieces: c.pieces, Done: done, Err: err, Spare: c.spare})
	c.spare = nil
}

// abandon removes what was written of a capture.
func (mgr *Manager) abandon(ctx actors.Context, m Abandon) {
	if f := mgr.files[m.key()]; captureOf(f) != nil {
		mgr.discardFile(ctx, f)
	}
}

// load reads a piece for a local peer.
func (mgr *Manager) load(ctx actors.Context, from actors.Ref, m Load) {
	answer := Loaded{Group: m.Group, Snapshot: m.key().position(), Piece: m.Piece}
	f := mgr.files[m.key()]
	if !f.readable() {
		answer.Err = fmt.Errorf("%s: %w", m.key().name(), actors.ErrNoFile)
		ctx.Send(from, answer)
		return
	}
	mgr.withHeader(ctx, f, func(ctx actors.Context, err error) {
		if err != nil {
			answer.Err = err
			ctx.Send(from, answer)
			return
		}
		answer.Snapshot, answer.Witness = f.header.snapshot, f.header.witness
		number := m.Piece + 1 // the file's first piece is the header
		switch {
		case number == 1 && f.pieces == 1: // the state is empty
			answer.Last = true
			ctx.Send(from, answer)
		case number < 1 || number >= f.pieces:
			answer.Err = fmt.Errorf("snapshot %v has no piece %d: %w", f.key, m.Piece, ErrOutOfOrder)
			ctx.Send(from, answer)
		default:
			mgr.read(ctx, f, number, func(ctx actors.Context, r actors.FileRead) {
				answer.Data, answer.Last, answer.Err = r.Data, number == r.Pieces-1, r.Err
				ctx.Send(from, answer)
			})
		}
	})
}

// A logBase holds the snapshot that a group's log follows, and the group's peer.
type logBase struct {
	key  key
	peer actors.Ref
}

// keep removes the group's snapshots that are older than m. It also removes damaged newer ones, which were kept for
// inspection only until there was an intact snapshot.
func (mgr *Manager) keep(ctx actors.Context, from actors.Ref, m Keep) {
	base := m.key()
	if f := mgr.fetchOf(m.Group); f != nil && f.key.older(base) {
		ctx.Mark(markOvertaken)
		mgr.cancel(ctx, f)
	}
	for _, f := range mgr.filesOf(m.Group) {
		if f.key.older(base) || (f.key != base && f.readable() && f.damaged) {
			mgr.removeWhenUnused(ctx, f)
		}
	}
	if f := mgr.files[base]; f != nil {
		f.use = ownFile
	}
	mgr.logBases[m.Group] = logBase{base, from}
	mgr.reportDamage(ctx, mgr.files[base]) // it may have been damaged before it became the base
}

// reportDamage notifies the group's peer if f is damaged and is the snapshot that its log follows. It is called again
// whenever another node requests the snapshot, because the capture that should replace it may have failed.
func (mgr *Manager) reportDamage(ctx actors.Context, f *file) {
	if f == nil || !f.damaged || !f.readable() {
		return
	}
	if base := mgr.logBases[f.group]; base.key == f.key {
		ctx.Mark(markKeptDamaged)
		ctx.Send(base.peer, Damaged{Group: f.group, Index: f.index, Term: f.term})
	}
}

// drop removes all snapshots and transfers of a group.
func (mgr *Manager) drop(ctx actors.Context, m Drop) {
	delete(mgr.logBases, m.Group)
	delete(mgr.backoffs, m.Group)
	delete(mgr.withheld, m.Group)
	if f := mgr.fetchOf(m.Group); f != nil {
		mgr.cancel(ctx, f)
	}
	for _, f := range mgr.filesOf(m.Group) {
		mgr.removeWhenUnused(ctx, f)
	}
}

func (mgr *Manager) trim(ctx actors.Context, m Trim) {
	for _, f := range mgr.filesOf(m.Group) {
		if f.unused {
			mgr.removeWhenUnused(ctx, f)
		}
	}
}

// filesOf returns the files of a group, the oldest first.
func (mgr *Manager) filesOf(g raft.GroupID) []*file {
	var list []*file
	for key, f := range mgr.files { // any order: sorted below
		if key.group == g {
			list = append(list, f)
		}
	}
	slices.SortFunc(list, func(a, b *file) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.term, b.term))
	})
	return list
}

// removeWhenUnused removes an incomplete file at once, and a complete one when no upload uses it.
func (mgr *Manager) removeWhenUnused(ctx actors.Context, f *file) {
	switch {
	case f.pending != nil:
		mgr.discardFile(ctx, f)
	case f.readable() && !f.removing:
		if mgr.uploads.uses(f.key) {
			ctx.Mark(markPinned)
			f.use = pinnedFile
		}
		f.removing = true
		mgr.removals = append(mgr.removals, f)
	}
}

// removeUnused removes the obsolete files that no upload uses. A file that a peer has requested again in the meantime
// is kept.
func (mgr *Manager) removeUnused(ctx actors.Context) {
	mgr.removals = slices.DeleteFunc(mgr.removals, func(f *file) bool {
		if f.removing && mgr.uploads.uses(f.key) {
			return false
		}
		if f.removing {
			f.stale = true
			mgr.advanceFile(ctx, f)
		}
		return true
	})
}

// confirmRemovals answers each [AwaitRemovals] that need not wait any longer.
func (mgr *Manager) confirmRemovals(ctx actors.Context) {
	mgr.awaiting = slices.DeleteFunc(mgr.awaiting, func(e envelope) bool {
		removing := slices.ContainsFunc(mgr.filesOf(e.message.(AwaitRemovals).Group), func(f *file) bool { return f.stale })
		if !removing {
			ctx.Send(e.from, RemovalsDone{})
		}
		return !removing
	})
}
