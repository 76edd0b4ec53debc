package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Candidates returns the owners that may lead group p. Owners for which [ring.Member.LeadsLast] is true are included
// only if all other owners are down. Among these, an owner that is left behind comes last, because it would refuse writes.
func Candidates(m ring.Map, p int) []ring.NodeID {
	isLeftBehind := func(member ring.Member) bool { return member.LeftBehind }
	for _, isMarked := range []func(ring.Member) bool{ring.Member.LeadsLast, isLeftBehind} {
		var unmarked []ring.NodeID
		anyUp := false
		for _, id := range m.OwnersOf(p) {
			if member, _ := m.Member(id); !isMarked(member) {
				unmarked, anyUp = append(unmarked, id), anyUp || !member.Down
			}
		}
		if anyUp {
			return unmarked
		}
	}
	return m.OwnersOf(p)
}

// FollowsMaster reports whether the leadership of group p follows the Sentinel master. That holds for the only partition
// of a cluster, where there are no leaders to spread.
func FollowsMaster(m ring.Map, p int) bool { return p == 0 && m.Span() == 1 }

// AssignedLeader returns the node that should lead group p, or zero if any of the [Candidates] will do.
func AssignedLeader(m ring.Map, p int) ring.NodeID {
	switch candidates := Candidates(m, p); {
	case p == ring.Directory:
		return 0
	case !FollowsMaster(m, p):
		return candidates[0] // the ring spreads the first owners evenly
	case slices.Contains(candidates, m.SentinelMaster):
		return m.SentinelMaster
	}
	return 0
}

// MasterCandidates returns the members that could replace a Sentinel master for which [ring.Member.LeadsLast] is true,
// or that is being drained or removed and has a standalone port. It returns none for any other master. With one partition,
// it returns only owners of that partition, so that leadership can follow.
func MasterCandidates(m ring.Map) (candidates []ring.NodeID) {
	master, _ := m.Member(m.SentinelMaster)
	isVacated := (master.State == ring.Draining || master.State == ring.Removing) && master.Standalone != ""
	if !master.LeadsLast() && !isVacated {
		return nil
	}
	for _, member := range m.Members {
		takesClients := member.Standalone != "" || master.Standalone == ""
		mayLead := m.Owns(member.ID, 0) || !FollowsMaster(m, 0)
		if takesClients && mayLead && member.State == ring.Active && !member.Down && !member.LeadsLast() {
			candidates = append(candidates, member.ID)
		}
	}
	return candidates
}

// AwaitsHandover reports whether a node is the master, and has yet to hand that role over.
func AwaitsHandover(m ring.Map, id ring.NodeID) bool {
	return m.ActingMaster() == id && (m.OutgoingMaster != 0 || len(MasterCandidates(m)) > 0)
}

// lead applies a [Lead] command.
func (d *draft) lead(nodes []ring.NodeID) *Refusal {
	if refusal := Lead.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	if len(nodes) != 1 {
		return refuse(Rejected, "only one node can lead, but the command names %d", len(nodes))
	}
	m, refusal := d.find(nodes[0])
	if refusal != nil {
		return refusal
	}
	master, _ := d.Member(d.SentinelMaster)
	onePartition := FollowsMaster(d.Map, 0)
	move, moves := d.Move(0)
	switch {
	case m.Down:
		return refuse(Rejected, "node %d cannot lead, because it is down", m.ID)
	case m.State != ring.Active:
		return refuse(Rejected, "node %d cannot lead, because it is %v", m.ID, m.State)
	case m.Avoided:
		return refuse(Rejected, "node %d is avoided as a leader: run 'understudy node allow %d' first", m.ID, m.ID)
	case m.LeftBehind:
		return refuse(Rejected, "node %d cannot lead, because a full disk has left it behind: see 'understudy status'", m.ID)
	case m.SlowDisk:
		return refuse(Rejected, "node %d cannot lead, because its disk is persistently slow: see 'understudy status'", m.ID)
	case onePartition && !d.Owns(m.ID, 0):
		return refuse(Rejected, "node %d cannot lead, because it holds no replica: the replicas are on %s", m.ID, NodeNames(d.Owners[0]))
	case onePartition && moves && !slices.Contains(move.To, m.ID):
		return refuse(Rejected, "node %d cannot lead, because its replica is moving to another node", m.ID)
	case m.Standalone == "" && !onePartition:
		return refuse(Rejected, "with several partitions only the Sentinel master can be moved, and node %d has no standalone port. "+
			"To keep leadership away from a node, use 'understudy node avoid'", m.ID)
	case m.Standalone == "" && master.Standalone != "":
		return refuse(Rejected, "node %d cannot lead, because leadership follows the Sentinel master and the node has no standalone port: "+
			"start it with --advertise-standalone", m.ID)
	}
	d.beginHandover(m.ID)
	return nil
}

// avoid applies an [Avoid] or [Allow] command.
func (d *draft) avoid(kind Kind, nodes []ring.NodeID) *Refusal {
	if refusal := kind.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	for _, id := range nodes {
		m, refusal := d.find(id)
		if refusal != nil {
			return refusal
		}
		m.Avoided = kind == Avoid
	}
	return nil
}
