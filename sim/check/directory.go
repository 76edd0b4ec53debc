package check

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Directory checks the maps of an elastic cluster and the moves in them. A map counts as committed when a replica of
// the directory group has applied the entry that created it.
type Directory struct {
	consensus *Consensus
	newest    ring.Map
	encoded   map[uint64][]byte  // the encoded maps by epoch, from the second epoch on
	nonces    map[Node]uint64    // the nonce of every node that was ever a member
	running   map[Node]uint64    // the epoch of the map that each node's process uses
	sealed    map[Node]uint64    // the newest epoch on the disk of each node
	copyFrom  map[int]raft.Index // by partition: the commit index when its move began
}

// NewDirectory returns a Directory that starts from the first map. It uses the clock, the groups and the violation
// reporting of c, so the groups must have been added to c already.
func NewDirectory(c *Consensus, first ring.Map) *Directory {
	d := &Directory{
		consensus: c, newest: first, encoded: map[uint64][]byte{}, nonces: map[Node]uint64{},
		running: map[Node]uint64{}, sealed: map[Node]uint64{}, copyFrom: map[int]raft.Index{},
	}
	for _, m := range first.Members {
		d.nonces[Node(m.ID)] = m.Nonce
	}
	return d
}

// Map returns the newest committed map, or the first one.
func (d *Directory) Map() ring.Map { return d.newest }

// EpochOf returns the epoch of the map that the process of n has.
func (d *Directory) EpochOf(n Node) uint64 { return d.running[n] }

// MapCommitted records the map after an entry of the directory group, when that entry is first applied.
func (d *Directory) MapCommitted(m ring.Map) {
	before, encoded := d.newest, m.AppendTo(nil)
	if bytes.Equal(encoded, d.encoded[before.Epoch]) {
		return
	}
	if m.Epoch != before.Epoch+1 {
		d.violate(OneMap, 0, "the cluster map jumped from epoch %d to epoch %d", before.Epoch, m.Epoch)
	}
	d.newest, d.encoded[m.Epoch] = m, encoded
	for _, member := range m.Members {
		n := Node(member.ID)
		_, stays := before.Member(member.ID)
		if nonce, given := d.nonces[n]; given && (!stays || nonce != member.Nonce) {
			d.violate(IDsOnce, n, "epoch %d reuses node ID %d", m.Epoch, n)
		}
		d.nonces[n] = member.Nonce
	}
	for p := len(before.Owners); p < len(m.Owners); p++ {
		var voters []Node
		for _, id := range m.OwnersOf(p) {
			voters = append(voters, Node(id))
		}
		d.consensus.addLaterGroup(groupOfPartition(p), voters)
	}
	for p := range m.Groups() {
		g := d.group(p)
		if founders := g.configurations[0].configuration.Voters; !sameNodes(m.FoundersOf(p), founders) {
			d.consensus.violate(FoundersStay, g, "epoch %d changes the initial members to %d from %d", m.Epoch, m.FoundersOf(p), founders)
		}
		old, moved := before.Move(p)
		switch move, moves := m.Move(p); {
		case moves && !moved:
			g.membersMayChange, d.copyFrom[p] = true, raft.Index(len(g.committed))
			d.mustKeepCopies(g, before, move)
			d.mustWaitForGrace(g, before, move)
		case moved && !moves:
			d.mustHaveEnded(g, old, ring.Without(old.To, before.OwnersOf(p)))
		}
		d.MembersChanged(g.id)
	}
}

// smallDirectory is the minimum number of replicas of the directory group, if there are enough active members.
const smallDirectory = 3

// mustKeepCopies checks that a new move leaves enough replicas. The controller decided on the move from the previous
// map, but already knew which members the newest map marks as down.
func (d *Directory) mustKeepCopies(g *group, before ring.Map, move ring.Move) {
	m, factor := d.newest, before.Replicas
	if move.Partition == ring.Directory {
		active := slices.DeleteFunc(slices.Clone(before.Members), func(o ring.Member) bool { return o.State != ring.Active })
		factor = min(smallDirectory, len(active))
	}
	owners := m.OwnersOf(move.Partition)
	for _, rule := range []struct {
		what   string
		counts func(ring.Member) bool
	}{
		{"dead", func(o ring.Member) bool { return !dead(m, o) }},
		{"down", func(o ring.Member) bool { return !o.Down }},
	} {
		if had, has := count(m, owners, rule.counts), count(m, move.To, rule.counts); has < min(had, factor) {
			d.consensus.violate(CopiesKept, g, "the move from nodes %d to nodes %d leaves too few replicas: %d owners were not %s before and %d afterwards, with a replication factor of %d",
				owners, move.To, had, rule.what, has, factor)
			return
		}
	}
}

// mustWaitForGrace checks that a move does not take a replica from a node merely because the node is down and not yet
// dead. The controller decided on the move from the map m.
func (d *Directory) mustWaitForGrace(g *group, m ring.Map, move ring.Move) {
	patient := m
	patient.Members = slices.Clone(m.Members)
	for i, member := range m.Members {
		patient.Members[i].Down = dead(m, member)
	}
	goal, _ := directory.Goal(patient) // on an error, the owners stay as they are
	for _, id := range ring.Without(m.OwnersOf(move.Partition), move.To) {
		if member, _ := m.Member(id); (member.Down || member.LeftBehind) && !dead(m, member) && goal.Owns(id, move.Partition) {
			d.consensus.violate(GraceKept, g, "moved away from node %d, which has been down for only %v of the %v grace period", id, member.Downtime, m.Settings.Grace)
		}
	}
}

// mustHaveEnded checks that a move that is removed from the map has really ended.
func (d *Directory) mustHaveEnded(g *group, move ring.Move, newcomers []ring.NodeID) {
	if !g.mayHaveCommitted(func(c raft.Configuration) bool { return c.Epoch == move.Epoch && c.Settled() }) {
		d.consensus.violate(HoldersKnown, g, "the move to nodes %d from epoch %d finished before its configuration was committed", move.To, move.Epoch)
	}
	for _, id := range newcomers {
		if m := g.image(Node(id)).newest(); m.healthy() && m.last() < d.copyFrom[move.Partition] {
			d.consensus.violate(CopiesKept, g, "node %d became an owner while its log ended at %d, but %d entries were committed before the move",
				id, m.last(), d.copyFrom[move.Partition])
		}
	}
}

// MembersChanged is called when a configuration of the group was committed.
func (d *Directory) MembersChanged(id Group) {
	g, holders := d.consensus.groups[id], d.newest.Holders(int(id)-1)
	named := func(c raft.Configuration) bool {
		return !slices.ContainsFunc(c.Members(), func(n Node) bool { return !slices.Contains(holders, ring.NodeID(n)) })
	}
	if !g.mayHaveCommitted(named) {
		d.consensus.violate(HoldersKnown, g, "the members are %d, but the cluster map of epoch %d lists %d",
			d.consensus.Configuration(id).Members(), d.newest.Epoch, holders)
	}
}

// mayHaveCommitted reports whether the predicate holds for the last applied configuration, or for a later configuration
// that is on a quorum of disks. A leader may know that such a configuration is committed before any replica applies it.
func (g *group) mayHaveCommitted(is func(raft.Configuration) bool) bool {
	now := g.configurations[len(g.configurations)-1]
	for _, m := range g.images { // any order: one match is enough
		for _, l := range m.configurations {
			holds := func(n Node) bool {
				return g.images[n].counts(l.index, func(o *image) bool { return o.last() >= l.index && g.term(o, l.index) == g.term(m, l.index) })
			}
			if l.index > now.index && is(l.configuration) && quorum(l.configuration, holds) {
				return true
			}
		}
	}
	return is(now.configuration)
}

// MapSealed records that n's disk has reported the map of an epoch as durable.
func (d *Directory) MapSealed(n Node, epoch uint64) { d.sealed[n] = max(d.sealed[n], epoch) }

// Started records the map with which a process of n starts.
func (d *Directory) Started(n Node, m ring.Map) {
	d.running[n] = d.sealed[n]
	d.MapAdopted(n, m)
}

// MapAdopted records that n switches to another map.
func (d *Directory) MapAdopted(n Node, m ring.Map) {
	if m.Epoch < d.running[n] {
		d.violate(EpochsAscend, n, "node %d went back from epoch %d to epoch %d", n, d.running[n], m.Epoch)
	}
	d.running[n] = m.Epoch
	if m.Epoch > 1 && !bytes.Equal(m.AppendTo(nil), d.encoded[m.Epoch]) {
		d.violate(OneMap, n, "node %d has a cluster map of epoch %d that the directory group has not committed", n, m.Epoch)
	}
}

// StatusReported checks the status that a replica reports. It may be called at any time.
func (d *Directory) StatusReported(id Group, s raft.Status) {
	g := d.consensus.groups[id]
	founders, voters := g.configurations[0].configuration.Voters, s.Configuration.Voters
	if s.Configured == 0 && s.Snapshot == 0 && len(voters) > 0 && !slices.Equal(voters, founders) {
		d.consensus.violate(FoundersStay, g, "node %d started with voters %d, but the initial members are %d", s.ID, voters, founders)
	}
}

// Reached returns nil if the given nodes are both the owners of group p in the map and the group's voters, and the
// group has no move.
func (d *Directory) Reached(p int, owners []ring.NodeID) error {
	g := d.group(p).id
	_, moves := d.newest.Move(p)
	switch c := d.consensus.Configuration(g); {
	case moves:
		return fmt.Errorf("%v is still being moved", g)
	case !slices.Equal(d.newest.OwnersOf(p), owners):
		return fmt.Errorf("%v is on nodes %d, but the ring places it on nodes %d", g, d.newest.OwnersOf(p), owners)
	case !c.Settled() || !sameNodes(owners, c.Members()):
		return fmt.Errorf("%v has owners %d, but its Raft members are %d", g, owners, c.Members())
	}
	return nil
}

// Healthy reports whether no holder of a group has a damaged replica.
func (d *Directory) Healthy() bool {
	for p := range d.newest.Groups() {
		for _, id := range d.newest.Holders(p) {
			if m := d.group(p).image(Node(id)); !m.healthy() || m.newestCopy != nil {
				return false
			}
		}
	}
	return true
}

// Expendable reports whether every group keeps a majority without n, at any stage of its move, and even if the
// controller drops the owners that are down.
func (d *Directory) Expendable(n Node) bool {
	m := d.newest
	stays := func(o ring.Member) bool { return Node(o.ID) != n && !o.Down }
	for p := range m.Groups() {
		move, moves := m.Move(p)
		fails := func(voters []ring.NodeID) bool { return 2*count(m, voters, stays) <= len(voters) }
		if fails(m.OwnersOf(p)) || (moves && (fails(move.To) || len(move.Via) > 0)) {
			return false
		}
	}
	return true
}

func (d *Directory) group(p int) *group { return d.consensus.groups[Group(p+1)] }

func (d *Directory) violate(check string, n Node, format string, args ...any) {
	d.consensus.report(Violation{Check: check, At: d.consensus.now(), Text: fmt.Sprintf(format, args...), About: About{Node: n}})
}

// dead is an independent implementation of [ring.Map.Dead].
func dead(m ring.Map, member ring.Member) bool {
	return (member.Down || member.LeftBehind) && member.Downtime >= m.Settings.Grace
}

// count returns the number of nodes for which yes is true.
func count(m ring.Map, nodes []ring.NodeID, yes func(ring.Member) bool) (n int) {
	for _, member := range m.Members {
		if slices.Contains(nodes, member.ID) && yes(member) {
			n++
		}
	}
	return n
}

// sameNodes reports whether a list of nodes from a map equals a sorted list from a configuration.
func sameNodes(nodes []ring.NodeID, sorted []Node) bool {
	return slices.EqualFunc(slices.Sorted(slices.Values(nodes)), sorted, func(a ring.NodeID, b Node) bool { return Node(a) == b })
}
