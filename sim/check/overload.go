package check

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// maxRefusalElections is the number of election timeouts for which a leader may refuse commands while replication makes
// no progress. A leader abandons a transfer to a node that is down after one election timeout.
const maxRefusalElections = 5

// refusals tracks a run of consecutive commands that a leader has refused.
type refusals struct {
	since, last         time.Duration
	heldSince, lastHeld time.Duration // like since and last, for [Protocol.CommandHeldBack]
	acknowledged        raft.Index    // the newest entry that a follower has acknowledged; a newer one restarts the count
	snapshot            raft.Index    // the newest snapshot of which another replica received a piece
	piece               int           // the highest such piece
	awaitsSpace         bool          // the replica's request for disk space is unanswered

	freedAt time.Duration                   // when a piece last counted as progress
	freeing map[snapshotWriter]writtenPiece // the last piece of each replica that counted as progress
}

type snapshotWriter struct {
	group Group
	node  Node
}

type writtenPiece struct {
	snapshot raft.Index
	number   int
}

// AwaitsSpace records whether a replica is waiting for its node to answer a request for disk space.
func (p *Protocol) AwaitsSpace(id Group, n Node, waits bool) {
	if r := p.find(id, n); r != nil {
		r.refusals.awaitsSpace = waits
	}
}

// PieceWritten is called when the disk of n has written a piece of a group's snapshot. That is progress for the groups whose
// replicas on n wait for disk space, if their leaders need those replicas for a commit.
func (p *Protocol) PieceWritten(id Group, n Node, snapshot raft.Index, piece int) {
	for _, waiting := range p.order {
		if waiting.id != n || !waiting.refusals.awaitsSpace {
			continue
		}
		for _, r := range p.replicas[waiting.group.id] {
			if p.dependsOn(r, func(other *replica) bool { return other.refusals.awaitsSpace }) {
				r.refusals.notePiece(snapshotWriter{id, n}, writtenPiece{snapshot, piece}, p.now())
			}
		}
	}
}

// dependsOn reports whether a leader is hindered itself, or has no quorum of running replicas that are connected to it, undamaged
// and not hindered.
func (p *Protocol) dependsOn(leader *replica, isHindered func(*replica) bool) bool {
	hears := func(n, other Node) bool { return p.now()-*p.packets.At(n, other) <= p.election }
	works := func(n Node) bool {
		r := p.find(leader.group.id, n)
		return n == leader.id || (r != nil && !p.absent[n] && hears(n, leader.id) && hears(leader.id, n) && r.canVote() && !isHindered(r))
	}
	return isHindered(leader) || slices.ContainsFunc(leader.configurations(), func(c raft.Configuration) bool { return !quorum(c, works) })
}

// notePiece counts only one snapshot of each replica as progress, so snapshots that free nothing excuse no further wait.
func (f *refusals) notePiece(writer snapshotWriter, piece writtenPiece, now time.Duration) {
	if f.freeing == nil {
		f.freeing = map[snapshotWriter]writtenPiece{}
	}
	if last, found := f.freeing[writer]; !found || (piece.snapshot == last.snapshot && piece.number > last.number) {
		f.freeing[writer], f.freedAt = piece, now
	}
}

// PieceDelivered is called when a piece of n's snapshot reached another node. The commits of a leader may depend on
// that transfer, so a new piece counts as progress.
func (p *Protocol) PieceDelivered(id Group, n Node, snapshot raft.Index, piece int) {
	f := &p.replica(id, n).refusals
	if snapshot > f.snapshot || (snapshot == f.snapshot && piece > f.piece) {
		f.snapshot, f.piece, f.since = snapshot, piece, p.now()
	}
}

// SliceApplied is called when n has run a slice of a long entry. The committed entries behind it still count towards a leader's
// limit for its log, so the slice is progress for that replica alone.
func (p *Protocol) SliceApplied(id Group, n Node) {
	if r := p.find(id, n); r != nil {
		r.refusals.since = p.now()
	}
}

// CommandHeldBack records that the leader n has refused a command for a full disk, a lock or a missing feature level.
func (p *Protocol) CommandHeldBack(id Group, n Node) {
	f, now := &p.replica(id, n).refusals, p.now()
	if f.lastHeld == 0 || now-f.lastHeld > p.election {
		f.heldSince = now
	}
	f.lastHeld = now
	p.excuses(exempt.ExplainedRefusal, now-max(f.heldSince, f.since) > atMost(maxRefusalElections*p.election))
}

// CommandRefused records that the leader n asked a client to retry later, because it is overloaded or is about to hand
// over.
func (p *Protocol) CommandRefused(id Group, n Node) {
	r, now := p.replica(id, n), p.now()
	f := &r.refusals
	if f.last == 0 || now-f.last > p.election {
		f.since, f.freeing = now, nil
	}
	f.last = now
	if r.isOwnQuorum() {
		return // no other replica sends acknowledgements to this leader
	}
	refused, limit := now-f.since, atMost(maxRefusalElections*p.election)
	if refused <= limit || p.excuses(exempt.SnapshotFreesSpace, f.freedAt > 0 && now-f.freedAt <= limit) {
		return
	}
	wasSlow := func(r *replica) bool { return p.wasSlow(r.id, limit) }
	if !p.excuses(exempt.SlowNode, slices.ContainsFunc(p.replicas[id], wasSlow) && p.dependsOn(r, wasSlow)) {
		p.violate(LeadersWork, r, "has rejected commands for %v although no work is in progress", refused)
		*f = refusals{}
	}
}
