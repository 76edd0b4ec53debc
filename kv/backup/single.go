package backup

import (
	"math"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A cluster with one partition needs no cut across partitions. Any snapshot that includes the position of the
// linearizable read is a complete backup, which this file calls a whole cut. [Cut.Stream] converts it without building
// a store. The actor therefore asks a replica for such a snapshot. If the replica declines, or runs an earlier release,
// the actor copies the log as it does for several partitions. It also does so if keys begin to move meanwhile, which
// the map may not show.

// endOfLog is an index that no log reaches. A page from there has no entries.
const endOfLog raft.Index = math.MaxInt64

// wantedSnapshot returns the [message.Request.SnapshotFrom] for a partition whose copy has not begun.
func (a *Actor) wantedSnapshot(p *part) raft.Index {
	if !a.single {
		return 0
	}
	return p.confirmed
}

// awaitSnapshot waits for a replica that is writing the wanted snapshot.
func (a *Actor) awaitSnapshot(p *part, page message.LogPage) {
	if page.Capturing != p.capturing {
		p.capturing, a.progressedAt = page.Capturing, a.now
	}
	a.askAfter(p, tickInterval)
}

// isWholeCut reports whether the snapshot that a page names is a backup by itself.
func (a *Actor) isWholeCut(p *part, page message.LogPage) bool {
	return a.wantedSnapshot(p) != 0 && page.SnapshotIndex >= p.confirmed && page.SnapshotStamp != 0
}

// fetchWholeCut copies a snapshot without the log. The log is still polled, which shows whether the node is alive.
func (a *Actor) fetchWholeCut(p *part, from actors.NodeID, page message.LogPage) {
	p.next, p.goal, p.wholeCut = endOfLog, 0, page.SnapshotStamp
	a.beginFetch(p, from, page)
}

// closeWholeCut makes the stamp of the fetched snapshot the cut. It then asks for the layout at that stamp or later, to
// find out whether keys have moved.
func (a *Actor) closeWholeCut(p *part) {
	if p.stage != copyingStage {
		return
	}
	a.advance(p, copiedStage)
	a.copying = nil
	a.cut, a.cuts = p.wholeCut, a.cuts+1
	a.ask(p)
}

// finishWholeCut takes the answer to [placementQuery], and ends the backup unless keys may have moved since it began.
// A pending move counts, because its keys may already be in use in their new partitions.
func (a *Actor) finishWholeCut(answer []byte) {
	if reply, err := store.DecodeReply(answer); err == nil && len(reply.Results) == 1 {
		if r := &reply.Results[0]; r.Layout().Number != a.m.Layout.Number || r.HasPendingLayout() {
			a.ctx.Mark(markKeysMoved)
			a.copyAllGroups()
			return
		}
	}
	a.ctx.Mark(markOnlySnapshot)
	a.succeed()
}

// copyAllGroups switches from a backup of one snapshot to a cut across all groups, including the groups that hold no
// keys now. It does nothing if the backup already copies all groups.
func (a *Actor) copyAllGroups() {
	if !a.single {
		return
	}
	a.single = false
	if p := a.parts[0]; p.wholeCut != 0 {
		a.restart(p)
	}
	a.addParts()
}
