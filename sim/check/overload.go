package check

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// maxRefusalElections is the number of election timeouts for which a leader may refuse commands while replication makes
// no progress. A leader abandons a transfer to a node that is down after one election timeout.
const maxRefusalElections = 5

// refusals tracks a run of consecutive commands that a leader has refused.
type refusals struct {
	since, last  time.Duration
	acknowledged raft.Index // the newest entry that a follower has acknowledged; a newer one restarts the count
	snapshot     raft.Index // the newest snapshot of which another replica received a piece
	piece        int        // the highest such piece
	awaitsSpace  bool       // the replica's request for disk space is unanswered

	freeing map[Group]writtenPiece // for each group, the last piece on this node that counted as progress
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

// PieceWritten is called when the disk of n has written a piece of a group's snapshot. That is progress for the replicas of
// n that wait for disk space. Only one snapshot of each group counts, so snapshots that free nothing excuse no further wait.
func (p *Protocol) PieceWritten(id Group, n Node, snapshot raft.Index, piece int) {
	for _, r := range p.order {
		f := &r.refusals
		if r.id != n || !f.awaitsSpace {
			continue
		}
		if f.freeing == nil {
			f.freeing = map[Group]writtenPiece{}
		}
		if last, found := f.freeing[id]; !found || (snapshot == last.snapshot && piece > last.number) {
			f.freeing[id], f.since = writtenPiece{snapshot, piece}, p.now()
		}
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
	exempt := slices.ContainsFunc(p.replicas[id], func(r *replica) bool { return p.exempt[r.id] })
	if refused := now - f.since; refused > atMost(maxRefusalElections*p.election) && !exempt {
		p.violate(LeadersWork, r, "has rejected commands for %v although no work is in progress", refused)
		*f = refusals{}
	}
}
