package controller

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A group is the state of a partition or of the directory group, as reported by the nodes that hold its replicas.
type group struct {
	p      int
	owners []ring.NodeID
	leader ring.NodeID    // the leader with the highest term; zero if no current leader has answered
	status message.Status // the leader's status
	// healthy lists the holders whose replicas can vote and are close behind the leader. broken lists the holders whose
	// replicas are known to be unusable. A holder that merely does not answer is in neither list.
	healthy, broken []ring.NodeID
	// committedEpoch is the epoch of the latest membership change that is complete and committed.
	committedEpoch uint64
	differs        bool // a holder has found that the replicas hold different data
}

// maxLag is how many entries a healthy replica may appear to be behind its leader. Some lag is expected, because the
// two do not answer at the same moment.
const maxLag = 1024

func (r *round) group(p int) group {
	g, holders := group{p: p, owners: r.m.OwnersOf(p)}, r.m.Holders(p)
	for _, id := range holders {
		s, _ := r.nodes[id].status.Replica(p)
		g.differs = g.differs || s.Comparison.Differs
		c := s.Raft.Configuration
		if c.Settled() && s.Raft.Configured <= s.Raft.Commit {
			g.committedEpoch = max(g.committedEpoch, c.Epoch)
		}
		if n := r.nodes[id]; (n.Down && !n.serves()) || s.Raft.Damaged || r.stoppedForGrace(n, p) {
			g.broken = append(g.broken, id)
		}
		if s.Raft.Role == raft.Leader && s.Raft.Vote.Term > g.status.Raft.Vote.Term {
			g.leader, g.status = id, s
		}
	}
	leader := g.status.Raft
	strangers := ring.Without(convert[ring.NodeID](leader.Configuration.Voters), holders)
	if leader.Configuration.Epoch < g.committedEpoch || len(strangers) > 0 {
		g.leader = 0 // either the leader's answer or the map is outdated
	}
	g.healthy = filter(holders, func(id ring.NodeID) bool {
		s, _ := r.nodes[id].status.Replica(p)
		follows := g.leader != 0 && ring.NodeID(s.Raft.Leader) == g.leader
		near := s.Raft.Last+1 >= leader.First && s.Raft.Delivered+maxLag >= leader.Commit
		if n := r.nodes[id]; n.LeftBehind && n.space.isFull() && s.Raft.Last < leader.Commit {
			return false // it will not store the entries that it lacks, however few they are
		}
		return r.nodes[id].available() && follows && near && !s.Raft.Damaged
	})
	for _, id := range holders {
		if r.nodes[id].LeftBehind && !slices.Contains(g.healthy, id) && !slices.Contains(g.broken, id) {
			g.broken = append(g.broken, id)
		}
	}
	return g
}

// stoppedForGrace reports whether the replica of the group p on n has been stopped for the whole grace period. A quarantined
// owner does not count, because only an operator decides that the majority is right.
func (r *round) stoppedForGrace(n *node, p int) bool {
	since, stopped := n.stopped[p]
	if !stopped || r.now-since < r.m.Settings.Grace {
		return false
	}
	replica, _ := n.status.Replica(p)
	return replica.Comparison.Stage != message.Quarantined || !r.m.Owns(n.ID, p)
}

// weakenedBy returns the remaining voters that are not healthy, if changing the voters would remove a replica that is
// not broken. Such a change would make the group less available.
func (g group) weakenedBy(from, to []ring.NodeID) []ring.NodeID {
	going := ring.Without(from, to)
	if len(ring.Without(going, g.broken)) == 0 {
		return nil
	}
	return ring.Without(ring.Without(from, going), g.healthy)
}

// noLeader returns the reason to report for a group without a leader.
func (r *round) noLeader(g group) string {
	away := filter(r.m.Holders(g.p), func(id ring.NodeID) bool { return !r.nodes[id].serves() })
	if len(away) == 0 {
		return "it has no leader"
	}
	return "it has no leader without " + directory.NodeNames(away)
}
