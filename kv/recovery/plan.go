// Package recovery founds a new cluster on the data of the nodes that survived the loss of a
// majority. It works on stopped nodes: [Inspect] on each, [NewPlan] anywhere, [Apply] on each.
//
// Each group goes on from the most up-to-date log among the survivors. All survivors with the same
// state become its founders, so no data travels, and the controller adds what is missing later.
//
// That log has all acknowledged writes if one of two rules holds. A witness is a survivor that has
// forgotten nothing, and whose own log is not ahead of that one.
//
//  1. The witnesses are a quorum of the last configuration in the log. They could have elected its
//     replica, and a leader has all committed entries (§5.4).
//  2. The witnesses are half of the owners, so that each majority includes one, and the directory
//     has lost nothing and knows no move of the group. Without that knowledge half is too few: of
//     two voters, the leader can remove the other without telling it. This rule holds for the
//     directory itself, too, since its old owners commit a move before it begins.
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

// A Plan says what the survivors become. Equal reports give equal plans.
type Plan struct {
	Format  string `json:"format"`
	Cluster ID     `json:"cluster"`
	// NewCluster is a hash of the rest of the plan. So the handshake keeps out nodes that were taken
	// for lost, and those that have applied another plan.
	NewCluster ID            `json:"newCluster"`
	Survivors  []Survivor    `json:"survivors"`
	Lost       []ring.NodeID `json:"lost"` // members without a report
	// Needed is false if each group could elect a leader among the survivors as they are.
	Needed bool `json:"needed"`
	// Growth is by how many times the share of a node grows when the survivors have healed.
	Growth     float64     `json:"growth"`
	Directory  Outcome     `json:"directory"`
	Partitions []Partition `json:"partitions"`
	// Stamp is below those of all entries to come.
	Stamp raft.Stamp `json:"stamp,string"`
	// Map is the first of the new cluster, except for its cluster id.
	Map Map `json:"map"`
	// Users are the first users of the new cluster.
	Users Users `json:"users,omitzero"`
	// Layout, unless empty, is the encoded [ring.Layout] that all stores adopt.
	Layout []byte `json:"layout,omitempty"`
}

// A Survivor is a node with a report.
type Survivor struct {
	Node        ring.NodeID `json:"node"`
	Fingerprint ID          `json:"fingerprint"`
	// Outdated says that its directory is an older copy: another survivor has met a later run.
	Outdated bool `json:"outdated,omitzero"`
}

// A Partition says what becomes of one.
type Partition struct {
	Partition int     `json:"partition"`
	Outcome   Outcome `json:"outcome"`
	// Copies are the survivors whose state is kept; Last and Keys describe it.
	Copies []ring.NodeID `json:"copies"`
	Last   Position      `json:"last"`
	Keys   uint64        `json:"keys"`
	// Missing are the voters that are no witnesses.
	Missing []ring.NodeID `json:"missing"`
	// Spare is set for a group beyond the partition count. It has no keys to lose.
	Spare bool `json:"spare,omitzero"`
}

// An Outcome says whether a group loses acknowledged writes.
type Outcome string

// The outcomes.
const (
	Complete Outcome = "complete" // it loses none
	MayLose  Outcome = "may-lose" // writes that only the missing voters had are lost
	Empty    Outcome = "empty"    // no copy is left
)

// ErrNoMap is the error of [NewPlan] if neither a report nor its caller has a map of the cluster.
var ErrNoMap = errors.New("no survivor has a cluster map")

// epochGap puts the new map above those that only lost nodes have seen.
const epochGap = 1 << 20

// NewPlan plans a recovery from the reports of all survivors, of which there is at least one. First
// is the map that the cluster was founded with; it counts only if no report has one.
func NewPlan(reports []Report, first ring.Map) (Plan, error) {
	s := survey{reports: slices.SortedFunc(slices.Values(reports), func(a, b Report) int { return cmp.Compare(a.Node, b.Node) })}
	s.old = s.newestMap(first)
	if err := s.validate(); err != nil {
		return Plan{}, err
	}
	p := Plan{Format: planFormat, Cluster: reports[0].Cluster, Stamp: s.stamp(), Lost: []ring.NodeID{}}
	for _, r := range s.reports {
		s.survivors = append(s.survivors, Survivor{r.Node, r.fingerprint(), s.outdated(r)})
	}
	p.Survivors = s.survivors
	for _, member := range s.old.Members {
		if _, survives := p.survivor(member.ID); !survives {
			p.Lost = append(p.Lost, member.ID)
		}
	}
	for g := range s.old.Groups() { // the directory first
		verdict, elects := s.assess(g, g == ring.Directory || p.Directory == Complete)
		p.Needed = p.Needed || !elects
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
	p.Growth = float64(m.Replicas*len(s.old.Held())) / float64(s.old.Replicas*len(m.Members))
	p.NewCluster = p.id()
	return p, nil
}

// With returns the partitions that have an outcome, without spare groups.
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

// A survey is what the survivors know together.
type survey struct {
	reports   []Report   // sorted by node
	survivors []Survivor // likewise
	old       ring.Map
}

// newestMap returns the map in the best log of the directory, unless a node was told a later one.
// Other logs may have higher epochs that were never committed.
func (s survey) newestMap(first ring.Map) ring.Map {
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
func (s survey) best(p int) Report {
	return slices.MaxFunc(s.reports, func(a, b Report) int { return a.replica(p).Readable.Compare(b.replica(p).Readable) })
}

func (s survey) validate() error {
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
	return nil
}

// stamp returns the newest stamp that is known, or the time of the inspections if that is later:
// lost writes had their stamps before. As in a group, that is the time which a majority of the
// clocks had reached.
func (s survey) stamp() (newest raft.Stamp) {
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

func (s survey) outdated(r Report) bool {
	return slices.ContainsFunc(s.reports, func(other Report) bool {
		met := other.Runs[r.Node]
		return len(met) > 0 && !slices.Contains(r.Runs[r.Node], met[0])
	})
}

// judge applies the rules of the package to a group. It also reports whether the group could elect
// a leader without a recovery.
func (s survey) assess(p int, movesKnown bool) (verdict Partition, elects bool) {
	best := s.best(p).replica(p)
	verdict = Partition{Partition: p, Last: best.Readable, Keys: best.Keys, Copies: []ring.NodeID{}}
	var witnesses, healthy []ring.NodeID
	for i, report := range s.reports {
		r := report.replica(p)
		if r.Readable.Index > 0 && r.Hash == best.Hash { // their logs may differ in entries without commands
			verdict.Copies = append(verdict.Copies, report.Node)
		}
		if r.Damaged || r.Removed || s.survivors[i].Outdated || r.Logged.Compare(best.Readable) > 0 {
			continue
		}
		witnesses = append(witnesses, report.Node)
		if r.Logged.Compare(r.Readable) <= 0 {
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
	_, moves := s.old.Move(p)
	settled := movesKnown && !moves && len(outgoing) == 0 && ring.SameNodes(voters, s.old.OwnersOf(p))
	switch {
	case quorum(witnesses), settled && margin(witnesses, voters) == 0:
		verdict.Outcome = Complete
	case len(verdict.Copies) > 0:
		verdict.Outcome = MayLose
	default:
		verdict.Outcome, voters = Empty, s.old.Holders(p)
	}
	verdict.Missing = append([]ring.NodeID{}, ring.Without(slices.Concat(voters, ring.Without(outgoing, voters)), witnesses)...)
	slices.Sort(verdict.Missing)
	return verdict, quorum(healthy)
}

// margin returns how many more of the voters are among the nodes than are not.
func margin(nodes, voters []ring.NodeID) int { return len(voters) - 2*len(ring.Without(voters, nodes)) }

// newMap returns a map of the survivors, all active, in which each partition is where its copies are.
func (s survey) newMap(partitions []Partition, layout ring.Layout) (ring.Map, error) {
	m := s.old
	m.Epoch += epochGap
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

// member returns a survivor as a member of the new cluster. It has a nonce, like a node that has
// joined: the map on its disk admits it, however few of the others have started. If the old map
// lacks its address, it announces one when it starts.
func (s survey) member(r Report) ring.Member {
	old, _ := s.old.Member(r.Node)
	return ring.Member{
		ID: r.Node, Zone: old.Zone, Address: old.Address, Redis: old.Redis, Replica: old.Replica, Standalone: old.Standalone,
		Token: old.Token, Nonce: uint64(r.fingerprint()),
	}
}

// nextID is above each id of a node that the survivor has heard of.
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

// convert turns ids of replicas into those of their nodes, or back.
func convert[To, From ~uint64](ids []From) (converted []To) {
	for _, id := range ids {
		converted = append(converted, To(id))
	}
	return converted
}
