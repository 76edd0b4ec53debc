// Package recovery creates a new cluster from the data of the nodes that survived the loss of a majority. It works on
// stopped nodes: run [Inspect] on each node, [NewPlan] anywhere, and [Apply] on each node. It also brings back a group
// whose replicas have stopped after a panic, by a [Cut] of its log.
//
// Each group continues from the most up-to-date log among the survivors. All survivors that have this state become the
// group's initial voters, so no data is copied. The controller adds the missing replicas later.
//
// Call a survivor a witness if it has lost no data and its own log is not ahead of the chosen log. The chosen log has
// all acknowledged writes if one of two rules holds:
//
//  1. The witnesses are a quorum of the log's last configuration. They could then have elected the replica with that
//     log, and a leader has all committed entries (§5.4 of the Raft paper).
//  2. The witnesses are half of the owners, so that every majority includes one, and the directory group has lost
//     nothing and records no move of the group. Without that condition, half is not enough, because in a group of two
//     the leader can remove the other voter without telling it. This rule also applies to the directory group itself,
//     since its old owners commit a move before it starts.
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Plan describes the new cluster that the survivors form. The same reports always produce the same plan.
type Plan struct {
	Format  string `json:"format"`
	Cluster ID     `json:"cluster"`
	// NewCluster is the new cluster's ID, which is a hash of the rest of the plan. The handshake therefore rejects
	// nodes that were considered lost, and nodes that have applied a different plan.
	NewCluster ID            `json:"newCluster"`
	Survivors  []Survivor    `json:"survivors"`
	Lost       []ring.NodeID `json:"lost"` // members without a report
	// Needed is false if every group could elect a leader among the survivors without a recovery, and no panic would stop it.
	Needed bool `json:"needed"`
	// Growth is the factor by which a node's share of the data grows once the survivors have rebuilt the lost replicas.
	Growth     float64     `json:"growth"`
	Directory  Outcome     `json:"directory"`
	Partitions []Partition `json:"partitions"`
	// Stamp is lower than the stamps of all entries in the new cluster.
	Stamp raft.Stamp `json:"stamp,string"`
	// Map is the initial map of the new cluster, except that it still has the old cluster ID.
	Map Map `json:"map"`
	// Users are the initial users of the new cluster.
	Users Users `json:"users,omitzero"`
	// Layout, unless empty, is the encoded [ring.Layout] that all stores adopt.
	Layout []byte `json:"layout,omitempty"`
	// Libraries, unless empty, are the encoded function libraries that all stores adopt.
	Libraries []byte `json:"libraries,omitempty"`
	// Cuts lists the groups whose logs are cut. CutBefore is the [Report.CutBefore] of all survivors.
	Cuts      []Cut              `json:"cuts,omitempty"`
	CutBefore map[int]raft.Index `json:"cutBefore,omitempty"`
	// Panicked lists the groups whose replay panicked on any survivor, whether or not they are cut.
	Panicked []int `json:"panicked,omitempty"`
}

// A Survivor is a node with a report.
type Survivor struct {
	Node        ring.NodeID `json:"node"`
	Fingerprint ID          `json:"fingerprint"`
	// Outdated reports that the node's data directory is an old copy, because another survivor has recorded a later run
	// of the node.
	Outdated bool `json:"outdated,omitzero"`
}

// A Partition describes the outcome of the recovery for one partition.
type Partition struct {
	Partition int     `json:"partition"`
	Outcome   Outcome `json:"outcome"`
	// Copies are the survivors whose state is kept; Last and Keys describe it.
	Copies []ring.NodeID `json:"copies"`
	Last   Position      `json:"last"`
	Keys   uint64        `json:"keys"`
	// Missing lists the voters that are not witnesses, unless the only reason is a [Cut].
	Missing []ring.NodeID `json:"missing"`
	// Spare is set for a group beyond the partition count. It has no keys to lose.
	Spare bool `json:"spare,omitzero"`
	// DropsStep reports that the partition loses its share of its last round, because these writes cause a panic.
	DropsStep bool `json:"dropsStep,omitzero"`
	// Quarantined reports that only a quarantined replica has the state that is kept.
	Quarantined bool `json:"quarantined,omitzero"`
}

// An Outcome says whether a group loses acknowledged writes.
type Outcome string

// The outcomes.
const (
	Complete Outcome = "complete" // no acknowledged write is lost
	MayLose  Outcome = "may-lose" // writes that only the missing voters had are lost
	Empty    Outcome = "empty"    // no copy is left
)

// ErrNoMap is returned by [NewPlan] if neither the reports nor the caller supply a map of the cluster.
var ErrNoMap = errors.New("no survivor has a cluster map")

// epochGap is added to the new map's epoch, so that it exceeds any epoch that only lost nodes have seen.
const epochGap = 1 << 20

// NewPlan plans a recovery from the reports of all survivors. There must be at least one report. first is the cluster's
// initial map, which is used only if no report has a map.
func NewPlan(reports []Report, first ring.Map) (Plan, error) {
	s := reportSet{reports: slices.SortedFunc(slices.Values(reports), func(a, b Report) int { return cmp.Compare(a.Node, b.Node) })}
	s.old = s.newestMap(first)
	if err := s.validate(); err != nil {
		return Plan{}, err
	}
	p := Plan{Format: planFormat, Cluster: reports[0].Cluster, Stamp: s.stamp(), Lost: []ring.NodeID{}, CutBefore: reports[0].CutBefore}
	for _, r := range s.reports {
		s.survivors = append(s.survivors, Survivor{r.Node, r.fingerprint(), s.outdated(r)})
	}
	p.Survivors = s.survivors
	for _, member := range s.old.Members {
		if _, survives := p.survivor(member.ID); !survives {
			p.Lost = append(p.Lost, member.ID)
		}
	}
	for g := range s.old.Groups() { // the directory group comes first
		verdict, elects := s.assess(g, g == ring.Directory || p.Directory == Complete)
		p.Needed = p.Needed || !elects || verdict.DropsStep
		if c, found := s.cut(g); found { // a new leader might commit even an entry that only one survivor has
			p.Cuts, p.Needed = append(p.Cuts, c), true
		}
		if s.panicked(g) {
			p.Panicked = append(p.Panicked, g)
		}
		if g == ring.Directory {
			p.Directory = verdict.Outcome
		} else {
			p.Partitions = append(p.Partitions, verdict)
		}
	}
	layout := s.commonLayout()
	m, err := s.newMap(p.Partitions, layout)
	if err != nil {
		return Plan{}, err
	}
	p.Users = Users{s.newestUsers()}
	m.UsersVersion = p.Users.Version
	p.Map = Map{m}
	for i := range p.Partitions {
		p.Partitions[i].Spare = m.Spare(i)
	}
	if p.needsLayout(layout) {
		p.Layout = layout.AppendTo(nil)
	}
	if p.mayLoseEntries() {
		if p.Libraries, err = s.newestLibraries(p.Partitions); err != nil {
			return Plan{}, err
		}
	}
	p.Growth = float64(m.Replicas*len(s.old.Held())) / float64(s.old.Replicas*len(m.Members))
	p.NewCluster = p.id()
	return p, nil
}

// With returns the partitions that have the outcome o, excluding spare groups.
func (p Plan) With(o Outcome) (partitions []int) {
	for _, partition := range p.Partitions {
		if partition.Outcome == o && !partition.Spare {
			partitions = append(partitions, partition.Partition)
		}
	}
	return partitions
}

// Lossless reports whether all acknowledged writes, and all changes of the map, are kept.
func (p Plan) Lossless() bool {
	return p.Directory == Complete && len(p.With(MayLose))+len(p.With(Empty)) == 0
}

// mayLoseEntries reports whether any group, even a spare group, may lack committed entries. The stores may then disagree.
func (p Plan) mayLoseEntries() bool {
	incomplete := func(partition Partition) bool { return partition.Outcome != Complete }
	return p.Directory != Complete || slices.ContainsFunc(p.Partitions, incomplete)
}

func (p Plan) id() ID {
	p.NewCluster = 0
	return digest(p)
}

func (p Plan) survivor(id ring.NodeID) (Survivor, bool) {
	for _, s := range p.Survivors {
		if s.Node == id {
			return s, true
		}
	}
	return Survivor{}, false
}

// A reportSet combines the reports of all survivors.
type reportSet struct {
	reports   []Report   // sorted by node
	survivors []Survivor // in the same order as reports
	old       ring.Map
}

// newestMap returns the map from the directory group's most up-to-date log, unless a node has stored a later map. Other
// logs may have higher epochs that were never committed.
func (s reportSet) newestMap(first ring.Map) ring.Map {
	newest := s.best(ring.Directory).Replayed.Map
	for _, r := range s.reports {
		if r.Sealed.Epoch >= newest.Epoch {
			newest = r.Sealed.Map
		}
	}
	if newest.Epoch == 0 {
		return first
	}
	return newest
}

// best returns the survivor with the most up-to-date state of a group.
func (s reportSet) best(p int) Report {
	return slices.MaxFunc(s.reports, func(a, b Report) int { return a.replica(p).Readable.Compare(b.replica(p).Readable) })
}

func (s reportSet) validate() error {
	for i, r := range s.reports[1:] {
		switch before := s.reports[i]; {
		case r.Cluster != before.Cluster:
			return fmt.Errorf("node %d belongs to cluster %v, but node %d belongs to cluster %v. If one of them has applied an earlier "+
				"plan, run 'understudy recover undo' there and inspect it again", before.Node, before.Cluster, r.Node, r.Cluster)
		case r.Node == before.Node:
			return fmt.Errorf("there are two reports for node %d: pass only the newest report of the directory that it used most recently", r.Node)
		}
	}
	if !s.old.Elastic() || ID(s.old.Cluster) != s.reports[0].Cluster {
		return ErrNoMap
	}
	return s.validateCuts()
}

// stamp returns the newest known stamp, or the time of the inspections if that is later, since lost writes were stamped
// before the inspections. As in a running group, that time is the latest that a majority of the clocks had reached.
func (s reportSet) stamp() (newest raft.Stamp) {
	var clocks []raft.Stamp
	for _, r := range s.reports {
		clocks = append(clocks, raft.StampOf(r.Time))
		for _, replica := range r.Replicas {
			newest = max(newest, replica.Logged.Stamp, replica.Readable.Stamp)
		}
	}
	slices.Sort(clocks)
	return max(newest, clocks[(len(clocks)-1)/2])
}

func (s reportSet) outdated(r Report) bool {
	return slices.ContainsFunc(s.reports, func(other Report) bool {
		met := other.Runs[r.Node]
		return len(met) > 0 && !slices.Contains(r.Runs[r.Node], met[0])
	})
}

// assess applies the two rules in the package comment to a group. It also reports whether the group could elect a
// leader without a recovery.
func (s reportSet) assess(p int, movesKnown bool) (verdict Partition, elects bool) {
	best := s.best(p).replica(p)
	verdict = Partition{Partition: p, Last: best.Readable, Keys: best.Keys, DropsStep: best.DropsStep}
	verdict.Copies, verdict.Quarantined = s.copiesOf(best)
	verdict.Quarantined = verdict.Quarantined && !best.Conflict // its data is not suspect
	var witnesses, healthy, cut []ring.NodeID
	for i, report := range s.reports {
		r := report.replica(p)
		if r.Damaged || r.Removed || s.survivors[i].Outdated {
			continue
		}
		if r.isCutAfter(best.Readable) {
			cut = append(cut, report.Node)
		}
		if r.Logged.Compare(best.Readable) > 0 {
			continue
		}
		witnesses = append(witnesses, report.Node)
		if r.Logged.Compare(r.Readable) <= 0 && !r.Quarantined {
			healthy = append(healthy, report.Node)
		}
	}

	voters, outgoing := convert[ring.NodeID](best.Voters), convert[ring.NodeID](best.Outgoing)
	if len(voters) == 0 {
		voters = s.old.FoundersOf(p)
	}
	quorum := func(of []ring.NodeID) bool {
		return margin(of, voters) > 0 && (len(outgoing) == 0 || margin(of, outgoing) > 0)
	}
	hasTwoHistories := slices.ContainsFunc(s.reports, func(r Report) bool { return r.replica(p).Conflict })
	_, moves := s.old.Move(p)
	settled := movesKnown && !moves && len(outgoing) == 0 && ring.SameNodes(voters, s.old.OwnersOf(p))
	switch {
	case best.DropsStep, hasTwoHistories:
		verdict.Outcome = MayLose
	case quorum(witnesses), settled && margin(witnesses, voters) == 0:
		verdict.Outcome = Complete
	case len(verdict.Copies) > 0:
		verdict.Outcome = MayLose
	default:
		verdict.Outcome, voters = Empty, s.old.Holders(p)
	}
	present := slices.Concat(witnesses, cut)
	verdict.Missing = append([]ring.NodeID{}, ring.Without(slices.Concat(voters, ring.Without(outgoing, voters)), present)...)
	slices.Sort(verdict.Missing)
	return verdict, quorum(healthy)
}

// copiesOf returns the survivors that have the same state as a replica. Their logs may differ in entries without commands. A
// quarantined replica equals no other replica, so it is used only alone, and only if there is no other copy.
func (s reportSet) copiesOf(best Replica) (copies []ring.NodeID, quarantined bool) {
	copies = []ring.NodeID{}
	for _, report := range s.reports {
		r := report.replica(best.Partition)
		isSame := r.Readable.Index > 0 && r.Hash == best.Hash && r.DropsStep == best.DropsStep
		if isSame && !r.Quarantined {
			copies = append(copies, report.Node)
		}
	}
	if len(copies) == 0 && best.Readable.Index > 0 {
		return []ring.NodeID{s.best(best.Partition).Node}, true
	}
	return copies, false
}

// margin returns the number of voters that are in nodes, minus the number that are not.
func margin(nodes, voters []ring.NodeID) int { return len(voters) - 2*len(ring.Without(voters, nodes)) }

// newMap returns a map in which all survivors are active members, and each partition is owned by the survivors that
// have its chosen state.
func (s reportSet) newMap(partitions []Partition, layout ring.Layout) (ring.Map, error) {
	m := s.old
	m.Epoch += epochGap
	if m.MasterEpoch != 0 { // the stores may have logged the master epoch of a newer map, which is lost
		m.MasterEpoch, m.OutgoingMaster = m.Epoch, 0
	}
	if layout.Span() > len(m.Owners) {
		return ring.Map{}, fmt.Errorf("keys have moved to %d partitions, but the newest surviving cluster map has only %d: add the report "+
			"of another node, or restore a backup", layout.Span(), len(m.Owners))
	}
	m = withLayout(m, layout)
	m.Members, m.Moves, m.Replicas = nil, nil, min(m.Settings.Replicas, len(s.reports))
	for _, r := range s.reports {
		m.Members = append(m.Members, s.member(r))
		m.NextID = max(m.NextID, r.nextID())
	}
	m, err := directory.Goal(m)
	if err != nil {
		return ring.Map{}, err
	}
	for p, partition := range partitions {
		if len(partition.Copies) > 0 && !ring.SameNodes(partition.Copies, m.Owners[p]) {
			m.Owners[p] = partition.Copies
		}
	}
	m.Founders, m.DirectoryFounders = nil, m.DirectoryOwners
	return m, m.Validate()
}

// member returns a survivor as a member of the new cluster. It has a nonce, like a node that has joined, so the map on
// its disk lets it start without waiting for other nodes. If the old map lacks its address, it announces one when it
// starts.
func (s reportSet) member(r Report) ring.Member {
	old, _ := s.old.Member(r.Node)
	return ring.Member{
		ID: r.Node, Zone: old.Zone, Address: old.Address, Redis: old.Redis, Replica: old.Replica, Standalone: old.Standalone,
		Sentinel: old.Sentinel, Token: old.Token, Nonce: uint64(r.fingerprint()),
	}
}

// nextID returns an ID above all node IDs that the survivor knows.
func (r Report) nextID() ring.NodeID {
	next := max(r.Node+1, r.Sealed.NextID, r.Replayed.NextID)
	for id := range r.Runs {
		next = max(next, id+1)
	}
	for _, replica := range r.Replicas {
		for _, id := range slices.Concat(replica.Voters, replica.Outgoing) {
			next = max(next, ring.NodeID(id)+1)
		}
	}
	return next
}

// convert converts between replica IDs and node IDs.
func convert[To, From ~uint64](ids []From) (converted []To) {
	for _, id := range ids {
		converted = append(converted, To(id))
	}
	return converted
}
