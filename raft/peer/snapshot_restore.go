package peer

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A restoreStage says which snapshot a peer is loading, which decides what follows the last piece. These functions of Peer
// change it:
//
//	Function      From                 To
//	start         idle                 initial, if the journal names a snapshot
//	fetched       idle                 fetched, unless the log has overtaken the snapshot
//	maybeRebuild  idle                 rebuilding, if the state was dropped for a snapshot that was not installed
//	loaded        initial, rebuilding  idle, after the last piece or an error
//	loaded        fetched              awaitsInstall after the last piece; idle after an error
//	install       awaitsInstall        idle, after the next step
//	shutDown      any                  idle
type restoreStage uint8

const (
	restoreIdle          restoreStage = iota // no snapshot is being loaded
	restoreInitial                           // the replica's own snapshot, before the replica starts
	restoreFetched                           // a leader's snapshot, while the replica runs
	restoreAwaitsInstall                     // that snapshot is loaded, and the next step decides whether it replaces the state
	restoreRebuilding                        // the replica's own snapshot, to replace a [droppedState]
)

// A restore builds a state machine from a snapshot on this node, piece by piece between other work.
type restore struct {
	stage    restoreStage
	index    raft.Index
	term     raft.Term
	restorer Restorer
	bytes    int           // added so far
	snapshot raft.Snapshot // from the file's header; set together with machine
	machine  StateMachine  // nil before the last piece
	witness  raft.ID       // from the file's header, or else the replica that has supplied the file
}

// end returns to restoreIdle, and returns the restore that has ended.
func (r *restore) end() *restore {
	ended := *r
	*r = restore{}
	return &ended
}

// errUnusable means that a snapshot's pieces are intact, but the state machine cannot read them. Another release may
// have written them.
var errUnusable = errors.New("the snapshot cannot be restored")

// fetch asks the snapshot manager for the snapshot that the leader offers. It does so for each offer, because that is
// how the manager learns of newer snapshots.
func (p *Peer) fetch(ctx actors.Context, o raft.SnapshotOffer) {
	if o.Index == 0 || p.restore.stage != restoreIdle {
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
	case p.restore.stage != restoreIdle, !p.hasState():
	case m.Snapshot.Index > p.applied:
		if p.catchUp.offered.Index > m.Snapshot.Index { // that offer may have reached the manager after this fetch had ended
			ctx.Send(p.config.Snapshots, snapshot.CancelFetch{Group: p.config.Group})
		}
		p.beginRestore(ctx, restoreFetched, m.Snapshot)
		p.restore.witness = cmp.Or(p.catchUp.offered.From, p.status.Leader, p.config.Raft.ID)
		p.maybeDropState(ctx, m.Snapshot)
	default:
		p.discardFetched(ctx, m.Snapshot)
	}
}

// discardFetched removes a snapshot that the log has overtaken, because the next snapshot needs its space. The file
// stays if the replica's own capture has the same index, because the two share the file.
func (p *Peer) discardFetched(ctx actors.Context, fetched raft.Snapshot) {
	c := p.capture.current
	if fetched.Index > p.snapshots.newestIndex && (c == nil || c.snapshot.Index != fetched.Index) {
		ctx.Send(p.config.Snapshots, snapshot.Discard{Group: p.config.Group, Snapshot: fetched})
	}
}

func (p *Peer) beginRestore(ctx actors.Context, stage restoreStage, s raft.Snapshot) {
	p.restore = restore{stage: stage, index: s.Index, term: s.Term, restorer: p.machine.Restore(), witness: p.config.Raft.ID}
	p.load(ctx, 0)
}

func (p *Peer) load(ctx actors.Context, piece int) {
	ctx.Send(p.config.Snapshots, snapshot.Load{Group: p.config.Group, Index: p.restore.index, Term: p.restore.term, Piece: piece})
}

// loaded asks for the next piece and adds this one. When the initial restore ends or fails, it starts the replica. When a
// fetched snapshot is complete, it informs the replica that the snapshot can be installed.
func (p *Peer) loaded(ctx actors.Context, m snapshot.Loaded) {
	r := &p.restore
	if r.stage == restoreIdle || m.Snapshot.Index != r.index || m.Snapshot.Term != r.term {
		return
	}
	if m.Err == nil && !m.Last {
		p.load(ctx, m.Piece+1) // the disk reads it while this piece is decoded
	}
	p.catchUp.advancedAt = ctx.Now()
	err := r.add(m)
	switch {
	case err == nil && !m.Last: // more pieces follow
	case r.stage == restoreInitial:
		p.startRestored(ctx, r.end(), err)
	case r.stage == restoreRebuilding:
		p.finishRebuild(ctx, r.end(), err)
	case err == nil:
		r.stage, p.input.Installed = restoreAwaitsInstall, r.snapshot
	case errors.Is(err, errUnusable): // fetching the same bytes again would not help
		r.end()
		p.stop(ctx, err.Error())
	default:
		r.end()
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
		r.snapshot, r.witness = m.Snapshot, cmp.Or(m.Witness, r.witness)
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
	if p.restore.stage != restoreAwaitsInstall {
		assert(s.Index == 0, "the replica installed snapshot %d, which was not restored", s.Index)
		return
	}
	r := p.restore.end()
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
	p.comparison.witness = r.witness
	p.applied, p.appliedStamp = r.snapshot.Index, r.snapshot.Stamp
	p.replaceNewest(r.snapshot.Index, r.bytes, p.estimateSnapshot())
	s.appliedBytes, s.countedWork, s.capturedWork, p.space.retired = 0, 0, 0, 0
	p.checksums.own = nil
	p.skipEvents(ctx)
}
