// Package survey is the one reading of a cluster's map and its nodes' statuses. It says who leads a group, in which state a
// replica is, and whether a node may take a role. It is pure, and remembers nothing.
package survey

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// SafeVoters is the smallest group that tolerates the failure of one node.
const SafeVoters = 3

// A Survey is a map with the statuses of its members.
type Survey struct {
	Map ring.Map
	// Status returns a member's newest status, which is zero if the member has not answered.
	Status func(ring.NodeID) wire.NodeStatus
}

// Of returns the survey of a map with the given answers.
func Of(m ring.Map, answers map[ring.NodeID]wire.NodeStatus) Survey {
	return Survey{Map: m, Status: func(id ring.NodeID) wire.NodeStatus { return answers[id] }}
}

// Leader returns the holder that leads the group p in the newest term, and its replica's status. Both are zero if there is none.
func (s Survey) Leader(p int) (leader ring.NodeID, status message.Status) {
	for _, id := range s.Map.Holders(p) {
		replica, _ := s.Status(id).Replica(p)
		leads := replica.Raft.Role == raft.Leader && replica.Stopped == ""
		if leads && (leader == 0 || replica.Raft.Vote.Term > status.Raft.Vote.Term) {
			leader, status = id, replica
		}
	}
	return leader, status
}

// Health is the state of a replica.
type Health uint8

// The states. The first that applies counts.
const (
	Stopped  Health = iota // it has stopped because of an error
	Damaged                // it has lost data, and cannot vote until it is repaired
	Absent                 // it has not started, or its node does not serve or is stopping
	Behind                 // it is not close behind a leader
	Detached               // it is close behind, but does not follow that leader just now
	Healthy
)

// maxLag is how many entries a healthy replica may appear to be behind its leader, because the two answer at different moments.
const maxLag = 1024

// Health returns the state of a node's replica of the group p.
func (s Survey) Health(p int, id ring.NodeID) Health {
	leader, status := s.Leader(p)
	return s.health(p, id, leader, &status.Raft)
}

func (s Survey) health(p int, id, leader ring.NodeID, log *raft.Status) Health {
	status := s.Status(id)
	replica, started := status.Replica(p)
	own := &replica.Raft
	switch {
	case replica.Stopped != "":
		return Stopped
	case own.Damaged:
		return Damaged
	case !started || !Available(status):
		return Absent
	}
	member, _ := s.Map.Member(id)
	isNear := own.Last+1 >= log.First && own.Delivered+maxLag >= log.Commit
	lacksSpace := member.LeftBehind && status.Disk.State >= wire.DiskFull && own.Last < log.Commit // however few entries it lacks
	switch {
	case leader == 0 || !isNear || lacksSpace:
		return Behind
	case id != leader && ring.NodeID(own.Leader) != leader:
		return Detached
	}
	return Healthy
}

// A Group is the state of a partition or of the directory group.
type Group struct {
	Partition int
	Owners    []ring.NodeID
	// Leader is zero if no leader has answered, or if its answer or the map is outdated. Status is its replica's status.
	Leader ring.NodeID
	Status message.Status
	// Healthy lists the holders whose replicas are [Healthy]. Broken lists the holders whose replicas are known to be of no use. A
	// holder that merely does not answer is in neither list.
	Healthy, Broken []ring.NodeID
	// CommittedEpoch is the epoch of the latest membership change that is complete and committed.
	CommittedEpoch uint64
	// Differs reports that a holder has found that the replicas hold different data.
	Differs bool
}

// Group returns the state of the group p.
func (s Survey) Group(p int) Group {
	g, holders := Group{Partition: p, Owners: s.Map.OwnersOf(p)}, s.Map.Holders(p)
	g.Leader, g.Status = s.Leader(p)
	for _, id := range holders {
		replica, _ := s.Status(id).Replica(p)
		g.Differs = g.Differs || replica.Comparison.Differs
		c := replica.Raft.Configuration
		if c.Settled() && replica.Raft.Configured <= replica.Raft.Commit {
			g.CommittedEpoch = max(g.CommittedEpoch, c.Epoch)
		}
	}
	c := g.Status.Raft.Configuration
	isStranger := func(id raft.ID) bool { return !slices.Contains(holders, ring.NodeID(id)) }
	if c.Epoch < g.CommittedEpoch || slices.ContainsFunc(c.Voters, isStranger) {
		g.Leader = 0
	}
	for _, id := range holders {
		member, _ := s.Map.Member(id)
		switch health := s.health(p, id, g.Leader, &g.Status.Raft); {
		case health == Healthy:
			g.Healthy = append(g.Healthy, id)
		case health == Damaged, member.LeftBehind, member.Down && !Serves(s.Status(id)):
			g.Broken = append(g.Broken, id)
		}
	}
	return g
}

// Remote returns the owners that are too far from the others to lead one of several partitions. Work across partitions holds its
// locks while it waits for such a leader, which delays the clients of all partitions.
func (s Survey) Remote(p int, leader ring.NodeID) []ring.NodeID {
	if s.Map.Span() == 1 {
		return nil
	}
	return reach.Remote(s.Map.OwnersOf(p), leader, func(id ring.NodeID) []wire.Hearing { return s.Status(id).Hearings })
}
