package backup

import (
	"math"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// The only partition of a cluster needs no common cut. Any snapshot that includes the linearizable read is a backup, and
// [Cut.Stream] converts it without building a store. The actor therefore asks a replica for such a snapshot. If the
// replica declines, or runs an earlier release, the actor copies the log as it does for several partitions.

// endOfLog is an index that no log reaches. A page from there has no entries.
const endOfLog raft.Index = math.MaxInt64

// wantedSnapshot returns the [message.Request.SnapshotFrom] for a partition whose copy has not begun.
func (a *Actor) wantedSnapshot(p *part) raft.Index {
	if len(a.parts) > 1 {
		return 0
	}
	return p.confirmed
}

// awaitSnapshot waits for a replica that is writing the wanted snapshot.
func (a *Actor) awaitSnapshot(p *part, page message.LogPage) {
	if page.Capturing != p.capturing {
		p.capturing, a.progressedAt = page.Capturing, a.now
	}
	p.waiting, p.dueAt = false, a.now+tickInterval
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

// finishWholeCut ends the backup with the snapshot that has arrived, unless the cluster has gained partitions meanwhile.
func (a *Actor) finishWholeCut(p *part) {
	if len(a.parts) > 1 {
		a.restart(p)
		return
	}
	a.ctx.Mark(markOnlySnapshot)
	a.cut = p.wholeCut
	a.succeed()
}
