package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// Episodes divides the lasting period of a scenario into episodes, each with one [Absence] of the server that has some role
// at that moment. The faults are enumerated instead of drawn: consecutive seeds take the roles in turn, and then move on to
// the next faults, until every fault has hit every role.
type Episodes struct {
	For  time.Duration `yaml:"for"`  // the length of each episode
	Rest time.Duration `yaml:"rest"` // the time without faults between two episodes
	// Kinds and Roles, unless empty, restrict the enumeration.
	Kinds []AbsenceKind `yaml:"kinds"`
	Roles []Role        `yaml:"roles"`
	// Companions is how many more faults each episode has, with the role [Companion].
	Companions Range `yaml:"companions"`
}

// Enabled reports whether the scenario has episodes.
func (e Episodes) Enabled() bool {
	return e.For != 0 || e.Rest != 0 || len(e.Kinds)+len(e.Roles) > 0 || e.Companions != Range{}
}

// A Role selects the server of an [Absence] when that absence begins.
type Role string

// The roles. [Absence.Partition] names the partition.
const (
	// SentinelMaster is the master, or the leader of partition 0 if no client has asked for a master.
	SentinelMaster Role = "master"
	// PartitionLeader leads the partition.
	PartitionLeader Role = "leader"
	// DirectoryLeader leads the directory group.
	DirectoryLeader Role = "directory-leader"
	// Follower holds a replica of the partition, and does not lead it.
	Follower Role = "follower"
	// NoReplica holds no replica of the partition.
	NoReplica Role = "no-replica"
	// Companion adds a fault to the episode of the previous absence. It hits a server without which every group still has a
	// majority, preferably in the same zone. The simulator selects that server, and [Absence.Resolve] does not.
	Companion Role = "companion"
)

var roles = []Role{SentinelMaster, PartitionLeader, DirectoryLeader, Follower, NoReplica}

// Links limits an [Absence] with a role to some links of its server. The zero value means all links.
type Links string

// The choices of links.
const (
	// OneLink and TwoLinks lead to other replicas of one partition, beginning with its leader.
	OneLink  Links = "one"
	TwoLinks Links = "two"
	// AllButOneLink leaves the server one neighbor.
	AllButOneLink Links = "all-but-one"
)

var linkChoices = []Links{OneLink, TwoLinks, AllButOneLink}

// episodeFaults lists the enumerated faults. Neighbors in the list share a run, so they differ in their nature.
var episodeFaults = []Absence{
	{Kind: CutOff, Links: AllButOneLink},
	{Kind: CutOff, Links: TwoLinks},
	{Kind: Flapping, Cut: 2 * time.Second, Gap: 2 * time.Second},
	{Kind: Down},
	{Kind: Deaf},
	{Kind: CutOff, Links: OneLink},
	{Kind: Paused},
	{Kind: Mute},
	{Kind: FrozenDisk},
	{Kind: Silent},
	{Kind: Deaf, Links: OneLink},
	{Kind: Flapping, Cut: 700 * time.Millisecond, Gap: 300 * time.Millisecond},
	{Kind: CutOff},
	{Kind: Distant},
	{Kind: Mute, Links: OneLink},
	{Kind: Flapping, Cut: 1500 * time.Millisecond, Gap: 3 * time.Second},
	{Kind: Distant, Links: OneLink},
	{Kind: SlowSyncs},
}

// optionalFaults are enumerated only if [Episodes.Kinds] names them.
var optionalFaults = []Absence{
	{Kind: FullDisk},
	{Kind: Lossy},
	{Kind: CrawlingDisk},
	{Kind: Congested},
	{Kind: FailingDisk},
	{Kind: Lossy, Links: TwoLinks},
	{Kind: Congested, Links: TwoLinks},
	{Kind: Lossy, Links: OneLink},
	{Kind: Congested, Links: OneLink},
}

// faultsIn returns the faults to enumerate in a cluster.
func (e Episodes) faultsIn(c Cluster) []Absence {
	faults := slices.Clone(episodeFaults)
	if len(e.Kinds) > 0 {
		faults = append(faults, optionalFaults...)
	}
	return slices.DeleteFunc(faults, func(a Absence) bool {
		isDuplicate := c.Nodes <= 3 && (a.Links == TwoLinks || a.Links == AllButOneLink) // of all links, and of one link
		return isDuplicate || (len(e.Kinds) > 0 && !slices.Contains(e.Kinds, a.Kind))
	})
}

// rolesIn returns the roles to enumerate in a plan.
func (e Episodes) rolesIn(p *Plan) []Role {
	if len(e.Roles) > 0 {
		return e.Roles
	}
	return slices.DeleteFunc(slices.Clone(roles), func(r Role) bool {
		return (r == NoReplica && p.Cluster.Nodes <= p.Cluster.Replication) || (r == DirectoryLeader && !p.Elastic.Enabled())
	})
}

// enumerateEpisodes fills the lasting period with the episodes whose turn it is.
func (d *drawing) enumerateEpisodes(e Episodes, lasting Period) {
	if !e.Enabled() {
		return
	}
	faults, targets := e.faultsIn(d.plan.Cluster), e.rolesIn(&d.plan)
	count := int((lasting.To - lasting.From + e.Rest) / (e.For + e.Rest))
	turn := int(uint64(d.seed-1) % uint64(len(targets)*len(faults)))
	s := d.seed.Stream("episodes")
	for i := range count {
		a := faults[(turn/len(targets)*count+i)%len(faults)]
		a.Role, a.After, a.For = targets[turn%len(targets)], time.Duration(i)*(e.For+e.Rest), e.For
		a.Pick = uint64(s.IntN(d.plan.Cluster.Nodes))
		if s.Chance(0.5) { // partition 0 matters most, because it has the coordinator and the channels
			a.Partition = s.IntN(d.plan.Cluster.Partitions)
		}
		d.plan.Absent = append(d.plan.Absent, a)
		d.drawCompanions(a, faults, e.Companions)
	}
	d.plan.Lasting = lasting
}

// drawCompanions adds more faults to the episode of an absence. In half of the episodes they are all alike, as when a zone fails.
func (d *drawing) drawCompanions(first Absence, faults []Absence, count Range) {
	s := d.seed.Stream("companions", uint64(first.After))
	alike := s.Chance(0.5)
	for range count.Min + s.IntN(count.Max-count.Min+1) {
		fault := first
		if !alike {
			fault = faults[s.IntN(len(faults))]
		}
		d.plan.Absent = append(d.plan.Absent, Absence{
			Kind: fault.Kind, Cut: fault.Cut, Gap: fault.Gap,
			Role: Companion, Pick: uint64(s.IntN(d.plan.Cluster.Nodes)), After: first.After, For: first.For,
		})
	}
}

// PeriodOf returns the part of the lasting period in which an absence is in force. It is zero if the absence begins at
// healing, or after the lasting period has ended.
func (p Plan) PeriodOf(a Absence) Period {
	from := p.Lasting.From + a.After
	switch {
	case a.Role == "":
		return p.Lasting
	case from >= p.Lasting.To:
		return Period{}
	}
	return Period{From: from, To: min(from+a.For, p.Lasting.To)}
}

// LastingPeriods returns the periods in which absences are in force while the clients work, in order.
func (p Plan) LastingPeriods() (periods []Period) {
	for _, a := range p.Absent {
		if period := p.PeriodOf(a); period.Enabled() && !slices.Contains(periods, period) {
			periods = append(periods, period)
		}
	}
	return periods
}

// Resolve returns the absence with the servers that its role and its links select in a cluster. The function leaderOf returns
// the leader of a partition or of [ring.Directory], or zero. The Node of the result is zero if there are no such servers.
func (a Absence) Resolve(m ring.Map, leaderOf func(partition int) ring.NodeID) Absence {
	if a.Role == "" {
		return a
	}
	var members []ring.NodeID
	for i := range m.Members {
		members = append(members, m.Members[(a.Pick+uint64(i))%uint64(len(m.Members))].ID)
	}
	partition := a.Partition % m.Partitions()
	holders := slices.DeleteFunc(slices.Clone(members), func(id ring.NodeID) bool { return !a.Role.isHeldBy(id, m, partition, leaderOf) })
	a.Node, a.Peer, a.secondPeer = 0, 0, 0
	if len(holders) == 0 || len(members) < 3 {
		return a
	}
	node := holders[0]
	others := slices.DeleteFunc(members, func(id ring.NodeID) bool { return id == node })
	a.Node = int(node)
	switch a.Links {
	case AllButOneLink:
		// The controller notices nothing while it reaches the server, so its node is the most difficult neighbor.
		a.Peer = int(others[0])
		if m.Elastic() && a.Pick%3 != 2 && slices.Contains(others, leaderOf(ring.Directory)) {
			a.Peer = int(leaderOf(ring.Directory))
		}
	case OneLink:
		a.Peer = int(replicasFirst(others, m.Owners[partition], leaderOf(partition))[0])
	case TwoLinks:
		partition = otherPartitionOf(node, m, partition)
		peers := replicasFirst(others, m.Owners[partition], leaderOf(partition))
		a.Peer, a.secondPeer = int(peers[0]), int(peers[1])
	}
	return a
}

func (r Role) isHeldBy(id ring.NodeID, m ring.Map, partition int, leaderOf func(int) ring.NodeID) bool {
	switch r {
	case SentinelMaster:
		return id == cmp.Or(m.SentinelMaster, leaderOf(0))
	case PartitionLeader:
		return id == leaderOf(partition)
	case DirectoryLeader:
		return m.Elastic() && id == leaderOf(ring.Directory)
	case Follower:
		return m.Owns(id, partition) && id != leaderOf(partition)
	case Companion:
		return false
	}
	return !m.Owns(id, partition)
}

// otherPartitionOf returns a partition that a node shares with other servers than the given partition, so that the node can
// lose its links to them and keep its role. If there is none, it returns the given partition.
func otherPartitionOf(node ring.NodeID, m ring.Map, partition int) int {
	for i := range m.Partitions() {
		if p := (partition + i) % m.Partitions(); m.Owns(node, p) && !ring.SameNodes(m.Owners[p], m.Owners[partition]) {
			return p
		}
	}
	return partition
}

// replicasFirst sorts servers so that a partition's leader comes first, and its followers next.
func replicasFirst(servers, owners []ring.NodeID, leader ring.NodeID) []ring.NodeID {
	rank := func(id ring.NodeID) int {
		switch {
		case id == leader:
			return 0
		case slices.Contains(owners, id):
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(servers), func(a, b ring.NodeID) int { return rank(a) - rank(b) })
}

// validateEpisodes checks the episodes of a scenario.
func (s Scenario) validateEpisodes() error {
	e, length := s.Episodes, s.Lasting.To-s.Lasting.From
	switch {
	case !e.Enabled():
		return nil
	case s.Absent != 0:
		return badField("episodes", "cannot be combined with absent; remove one of them")
	case !s.Lasting.Enabled():
		return badField("episodes", "needs a period; add a line such as lasting: {from: 8s, to: 90s}")
	case e.For < time.Second || e.For > length:
		return badField("episodes.for", "must be between 1s and the length of the lasting period (%v), not %v", length, e.For)
	case e.Rest <= 0 || e.Rest > s.Duration:
		return badField("episodes.rest", "must be greater than 0 and at most the duration (%v), not %v", s.Duration, e.Rest)
	case e.Companions.Min < 0 || e.Companions.Max > MaxNodes:
		return badField("episodes.companions", "must be in the range 0..%d, not %v", MaxNodes, e.Companions)
	}
	for _, kind := range e.Kinds {
		if !slices.Contains(absenceKinds, kind) {
			return badField("episodes.kinds", "%q is not one of %v", kind, absenceKinds)
		}
	}
	for _, role := range e.Roles {
		if !slices.Contains(roles, role) {
			return badField("episodes.roles", "%q is not one of %v", role, roles)
		}
	}
	return nil
}

// validateEpisode checks the absence with index i, which has a role.
func (p Plan) validateEpisode(path string, i int) error {
	switch a := p.Absent[i]; {
	case a.Role == Companion && (i == 0 || a.After != p.Absent[i-1].After || a.For != p.Absent[i-1].For):
		return badField(path+".role", "is %s, so after and for must be as in the previous absence", Companion)
	case a.Role == Companion && (a.Links != "" || a.Partition != 0 || a.Peer != 0):
		return badField(path+".role", "is %s, to which links, partition and peer do not apply", Companion)
	case a.Role == Companion:
	case !slices.Contains(roles, a.Role):
		return badField(path+".role", "%q is not one of %v", a.Role, roles)
	case !p.Lasting.Enabled():
		return badField(path+".role", "needs a period; add a line such as lasting: {from: 8s, to: 33s}")
	case a.For <= 0:
		return badField(path+".for", "must be greater than 0, not %v", a.For)
	case a.After < 0:
		return badField(path+".after", "must be at least 0, not %v", a.After)
	case i > 0 && a.After <= p.Absent[i-1].After+p.Absent[i-1].For:
		return badField(path+".after", "must be later than the end of the previous absence, not %v", a.After)
	case a.Partition < 0:
		return badField(path+".partition", "must be at least 0, not %d", a.Partition)
	case a.Links == "":
	case !slices.Contains(linkChoices, a.Links):
		return badField(path+".links", "%q is not one of %v", a.Links, linkChoices)
	case !a.Kind.ofLinks():
		return badField(path+".links", "applies only to %v", linkKinds)
	}
	return nil
}
