package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/members"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A follower without disk space would never reach the deletions behind old entries. Its leader therefore drops these entries,
// so that the follower catches up from a snapshot instead: see [raft.Input.Lean].

const (
	// leanInterval is how often a leader measures the backlogs of full followers.
	leanInterval = 250 * time.Millisecond
	// leastBacklog is the length up to which a backlog is not worth a snapshot.
	leastBacklog = 16 << 10
	// A follower that is left behind gets a new snapshot when the state has lost 1/shrinkPart of its size.
	shrinkPart = 32
	// Between two such snapshots, the leader waits for offerPause, and for another second per offerRate bytes.
	offerPause, offerRate = 5 * time.Second, 4 << 20
)

// leanState is what a leader knows about the snapshots that it takes for full followers.
type leanState struct {
	due time.Duration // when to call chooseLean again, if any disk is full
	// waits means that the group refuses new data until a follower has caught up.
	waits bool
	offer smallerOffer
}

// A smallerOffer is the last snapshot that was requested for a follower that is left behind.
type smallerOffer struct {
	index     raft.Index    // zero before the first request
	peakBytes int           // the largest size of the state since then
	next      time.Duration // the earliest time for the next request
}

// chooseLean decides whether followers catch up from a snapshot instead of the log. A starved follower always does. A full
// follower would compact many times on the way, and its group rejects new data meanwhile, so it gets the snapshot if that
// is shorter.
func (p *Peer) chooseLean(ctx actors.Context) {
	p.space.lean.due = ctx.Now() + leanInterval
	table, lean, anyBehind := p.members(), false, false
	for i := range table.Members {
		switch m := &table.Members[i]; {
		case m.ID == table.Self || m.Disk < members.Full:
		case table.LeavesBehind(m):
			anyBehind = anyBehind || m.Pace == members.Stalled
		case m.Disk >= members.Starved:
			lean = true
		case p.running() && p.replica.Backlog(m.ID) > max(p.estimateSnapshot(), leastBacklog):
			lean = true
		}
	}
	if len(p.space.limits.LeftBehind) == 0 || p.leadingTerm() == 0 {
		p.space.lean.offer = smallerOffer{}
	}
	// A learner needs the log, and is probably about to replace the full follower.
	mayOffer := anyBehind && len(p.status.Configuration.Learners) == 0
	p.space.lean.waits = lean
	p.input.Lean = lean || (mayOffer && p.offerSmallerSnapshot(ctx.Now()))
}

// offerSmallerSnapshot requests a snapshot if a follower that is left behind might gain space from it, and reports whether the
// log before that snapshot is due to be dropped. The group writes at its full rate meanwhile, so such snapshots must be rare.
func (p *Peer) offerSmallerSnapshot(now time.Duration) bool {
	o, size := &p.space.lean.offer, p.estimateSnapshot()
	hasShrunk := o.index == 0 || size < o.peakBytes-o.peakBytes/shrinkPart
	if hasShrunk && now >= o.next {
		*o = smallerOffer{index: p.applied, next: now + offerPause + time.Duration(size/offerRate)*time.Second}
		p.capture.requested = p.capture.requested || p.applied > p.snapshots.newestIndex
	}
	o.peakBytes = max(o.peakBytes, size)
	return p.status.First <= o.index && o.index <= p.status.Snapshot
}

// followerNeedsSnapshot reports whether to compact a long log for a follower that chooseLean has selected. Entries take more
// of the follower's space than a snapshot does, and may hold data that has since been deleted.
func (p *Peer) followerNeedsSnapshot() bool {
	if !p.space.lean.waits || p.leadingTerm() == 0 {
		return false
	}
	size := p.estimateSnapshot()
	deleted := max(p.space.capturedBytes-size, 0) // one short entry may have deleted everything
	if p.capture.failed {
		// Leaders that retried at once would take each other's space forever. The node schedules them as they fit.
		deleted = 0
	}
	return p.snapshots.appliedBytes+deleted > max(size/8, leastUseStep)
}

// gainsNothingFrom reports whether a follower that is left behind should skip a fetch. A snapshot may fit in the place of the
// replica's data, but unless it is smaller, the replica stays full and falls behind again at once. A starved replica keeps
// trying, because that is how it learns that space has returned.
func (p *Peer) gainsNothingFrom(m *snapshot.Fetch) bool {
	isStarved := p.space.starved && p.applied == p.space.starvedAt
	return !isStarved && !m.Needed && p.members().FallsBehind() && m.Bytes > m.Replaces-m.Replaces/(2*shrinkPart)
}
