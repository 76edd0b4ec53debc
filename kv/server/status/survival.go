package status

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// Survival predicts the effect of one more failure. It assumes that the present failures last.
// It applies to the present placement, which balancing may change. In a nearly full cluster, balancing may also find capacity that
// the prediction has missed.
type Survival struct {
	// ToleratedNodes is how many nodes may fail together, whichever they are.
	ToleratedNodes int `json:"toleratedNodes"`
	// Nodes has an entry for each working node. Zones has an entry for each zone of these nodes, if any member names its zone.
	Nodes []Loss `json:"nodes"`
	Zones []Loss `json:"zones,omitempty"`
	// Summary is one sentence about all losses. It is empty while some group is unavailable.
	Summary string `json:"summary,omitempty"`
	// Notes summarize the losses, and give advice.
	Notes []string `json:"notes,omitempty"`

	outageNotes []string // the notes about the losses that the cluster would not survive
	advice      []string
}

// Advice returns the notes that suggest a change, without the notes that Summary stands for.
func (s Survival) Advice() []string { return s.advice }

// A Loss describes the failure of one node or one zone.
type Loss struct {
	Zone  string   `json:"zone,omitempty"`
	Nodes []uint64 `json:"nodes"`
	// Survives reports that all partitions and the directory group would have a majority.
	Survives bool `json:"survives"`
	// StopsPartitions and StopsDirectory are the groups that have a majority now, and would lose it.
	StopsPartitions []int `json:"stopsPartitions,omitempty"`
	StopsDirectory  bool  `json:"stopsDirectory,omitempty"`
	// Healing is "complete" if the cluster would rebuild all lost replicas by itself. Otherwise it is "no majority",
	// "no directory group", "too few nodes", "too many dead", "no room" or "unchecked".
	Healing string `json:"healing"`
	// CrowdsZones reports that healing would put most copies of some partitions in one zone, because the other zones lack room.
	CrowdsZones bool `json:"crowdsZones,omitempty"`
	// Withheld lists the replicas for which there would be no capacity.
	Withheld []Withheld `json:"withheld,omitempty"`
}

// Survival predicts the loss of each node and each zone.
func (v View) Survival() Survival {
	s := Survival{Nodes: []Loss{}}
	absent, zones := v.absent(MemberIDs(v.Map)), map[string][]ring.NodeID{}
	for _, m := range v.Members {
		switch {
		case slices.Contains(absent, m.ID):
		case v.Answers[m.ID].Stuck || m.LeftBehind || v.isCutOff(m.ID): // it runs, but is using up its grace period
			absent = append(absent, m.ID)
		default:
			s.Nodes = append(s.Nodes, Loss{Zone: m.Zone, Nodes: []uint64{m.ID}})
			zones[m.Zone] = append(zones[m.Zone], m.ID)
		}
	}
	if slices.ContainsFunc(v.Members, func(m ring.Member) bool { return m.Zone != "" }) {
		for _, zone := range slices.Sorted(maps.Keys(zones)) {
			s.Zones = append(s.Zones, Loss{Zone: zone, Nodes: slices.Sorted(slices.Values(zones[zone]))})
		}
	}
	isAvailable := v.predictMajorities(&s)
	v.predictHealing(&s, absent)
	doubtsZones := len(v.zoneNotes()) > 0
	if isAvailable {
		s.Summary = s.summarize(doubtsZones)
	}
	if isAvailable && len(v.Members) > 1 { // an outage has its warnings
		s.outageNotes = v.lossNotes(s, absent, noMajority)
		promised := s
		if doubtsZones {
			promised.Zones = nil
		}
		survived := v.lossNotes(promised, absent, noDirectory, tooFewNodes, tooManyDead, noCapacity, healsCompletely, unchecked)
		s.advice = slices.Concat(v.loneNodeNotes(), v.directoryNotes())
		s.Notes = slices.Concat(s.outageNotes, survived, s.advice)
	}
	return s
}

// predictMajorities finds the groups that each loss stops. It reports whether all groups have a majority now.
func (v View) predictMajorities(s *Survival) (isAvailable bool) {
	lossesOf := map[ring.NodeID][]*Loss{}
	for _, loss := range s.losses() {
		for _, id := range loss.Nodes {
			lossesOf[id] = append(lossesOf[id], loss)
		}
	}
	cuts := v.cuts()
	isAvailable, s.ToleratedNodes = true, len(s.Nodes)
	for _, p := range v.GroupsWhere(func(p int) bool { return !v.Spare(p) }) {
		q := v.quorumOf(p, cuts, func(id ring.NodeID) bool { return lossesOf[id] != nil })
		if !q.holdsWithout(nil) || v.cannotCommit(p) {
			isAvailable, s.ToleratedNodes = false, 0
			continue
		}
		s.ToleratedNodes = min(s.ToleratedNodes, q.tolerated())
		for _, id := range q.working {
			for _, loss := range lossesOf[id] {
				if !q.holdsWithout(loss.Nodes) {
					loss.stop(p)
				}
			}
		}
	}
	for _, loss := range s.losses() {
		loss.StopsPartitions = slices.Compact(loss.StopsPartitions)
		loss.Survives = isAvailable && !loss.StopsDirectory && len(loss.StopsPartitions) == 0
	}
	return isAvailable
}

func (s *Survival) losses() (all []*Loss) {
	for _, list := range [][]Loss{s.Nodes, s.Zones} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

func (l *Loss) stop(p int) {
	if p == ring.Directory {
		l.StopsDirectory = true
	} else {
		l.StopsPartitions = append(l.StopsPartitions, p)
	}
}

// A cutSet holds the pairs of nodes whose heartbeats fail in either direction, in both orders.
type cutSet map[[2]ring.NodeID]bool

func (v View) cuts() cutSet {
	cuts, unreachable := cutSet{}, v.unreachable()
	for _, m := range v.Members {
		for _, h := range v.Answers[m.ID].Hearings {
			other := ring.NodeID(h.Node)
			if h.Broken() && (v.Answers[other].Recovered || slices.Contains(unreachable, other)) {
				cuts[[2]ring.NodeID{m.ID, other}], cuts[[2]ring.NodeID{other, m.ID}] = true, true
			}
		}
	}
	return cuts
}

// A quorum holds what decides whether a group can commit entries.
type quorum struct {
	// voters has two lists during joint consensus, and otherwise one. The group needs a majority of each.
	voters  [][]ring.NodeID
	working []ring.NodeID
	cuts    cutSet
}

// quorumOf describes the group p. A node that runs but cannot be reached from here is assumed to work.
func (v View) quorumOf(p int, cuts cutSet, runs func(ring.NodeID) bool) quorum {
	q := quorum{voters: [][]ring.NodeID{v.OwnersOf(p)}, cuts: cuts}
	if _, moves := v.Move(p); moves { // the leader knows how far the move has come
		leader, _ := v.Answers[v.Leader(p)].Replica(p)
		c := leader.Raft.Configuration
		if len(c.Voters) > 0 {
			q.voters[0] = nodeIDs(c.Voters)
		}
		if c.Joint() {
			q.voters = append(q.voters, nodeIDs(c.Outgoing))
		}
	}
	for _, id := range slices.Concat(q.voters...) {
		answer, answered := v.Answers[id]
		r, started := answer.Replica(p)
		works := started && r.Stopped == "" && !r.Raft.Damaged && !v.lags(id, p)
		if runs(id) && (works || !answered) && !slices.Contains(q.working, id) {
			q.working = append(q.working, id)
		}
	}
	return q
}

func nodeIDs(replicas []raft.ID) (ids []ring.NodeID) {
	for _, id := range replicas {
		ids = append(ids, ring.NodeID(id))
	}
	return ids
}

// surplus returns how many voters beyond a majority a leader would reach without the lost nodes, which are sorted. It is
// negative if the node could not lead.
func (q quorum) surplus(leader ring.NodeID, lost []ring.NodeID) int {
	remains := func(id ring.NodeID) bool {
		_, isLost := slices.BinarySearch(lost, id)
		return !isLost && slices.Contains(q.working, id)
	}
	if !remains(leader) {
		return -1
	}
	least := len(q.working)
	for _, voters := range q.voters {
		reached := 0
		for _, id := range voters {
			if remains(id) && !q.cuts[[2]ring.NodeID{leader, id}] {
				reached++
			}
		}
		least = min(least, reached-(len(voters)/2+1))
	}
	return least
}

func (q quorum) holdsWithout(lost []ring.NodeID) bool {
	return slices.ContainsFunc(q.working, func(leader ring.NodeID) bool { return q.surplus(leader, lost) >= 0 })
}

// tolerated returns a number of failures that the group is sure to tolerate. That is n if more than n possible leaders can each do
// without n voters.
func (q quorum) tolerated() (n int) {
	var surpluses []int
	for _, leader := range q.working {
		surpluses = append(surpluses, q.surplus(leader, nil))
	}
	slices.Sort(surpluses)
	slices.Reverse(surpluses)
	for n+1 < len(surpluses) && surpluses[n+1] > n {
		n++
	}
	return n
}
