package peer

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A follower drops a large state before it loads a fetched snapshot, so that it does not hold both in memory. Its replica
// keeps voting and answering heartbeats, but neither receives nor delivers entries. Clients are sent to the leader. The
// replica's own snapshot and log stay until the fetched snapshot is installed. If that fails, the peer rebuilds the
// dropped state from them, as it does after a restart.

// A droppedState takes the place of a state machine that was dropped.
type droppedState struct {
	summary  message.Summary // of that machine
	restorer Restorer        // unused so far, for the replica's own snapshot
}

func (d *droppedState) Summary() message.Summary { return d.summary }
func (d *droppedState) Restore() Restorer        { return d.restorer }

func (*droppedState) Apply(raft.Entry) []byte        { panic("peer: an entry for a dropped state") }
func (*droppedState) Read([]byte, raft.Stamp) []byte { panic("peer: a query for a dropped state") }
func (*droppedState) Capture() Capture               { panic("peer: a capture of a dropped state") }

// hasState reports whether the peer has a state machine that it can use.
func (p *Peer) hasState() bool { return !p.dropped }

// maybeDropState drops the state that a fetched snapshot is about to replace. It keeps a small state, a state that it
// could not rebuild, and a state whose log may reach the snapshot first.
func (p *Peer) maybeDropState(ctx actors.Context, fetched raft.Snapshot) {
	isLarge := p.machine.MemoryBytes() > p.config.PieceBytes
	if !isLarge || !p.snapshots.isIntact() || fetched.Index <= p.status.Last {
		return
	}
	ctx.Mark(markStateDropped)
	p.abortCapture(ctx)
	p.setMachine(&droppedState{p.machine.Summary(), p.machine.Restore()})
	p.replica.CancelFollowerReads()
	p.refuseAllReads(ctx)
}

// isIntact reports whether there is a newest snapshot, and it is not known to be damaged.
func (s *snapshotState) isIntact() bool { return s.newestIndex > s.damagedIndex }

// maybeRebuild begins to load the replica's own snapshot if no fetched snapshot is going to replace a dropped state.
func (p *Peer) maybeRebuild(ctx actors.Context) {
	if p.restore.stage == restoreIdle && !p.hasState() {
		p.beginRestore(ctx, restoreRebuilding, p.replica.NewestSnapshot())
	}
}

// finishRebuild continues with the state of the replica's own snapshot, and applies the delivered entries again.
func (p *Peer) finishRebuild(ctx actors.Context, r *restore, err error) {
	if err != nil {
		p.stop(ctx, fmt.Sprintf("it has dropped its state, and cannot load its own snapshot; restart the node: %v", err))
		return
	}
	ctx.Mark(MarkStateRebuilt)
	p.snapshots.newestBytes = 0 // the snapshot replaces no other file
	p.useRestored(ctx, r)
	p.sessions.closed = 0
	p.backlog.entries = slices.Clone(p.replica.Committed(p.applied+1, p.status.Delivered))
}
