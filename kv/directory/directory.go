// Package directory is the state machine of the directory group, the Raft group that holds the cluster map. It defines
// the commands that change the map, and the target placement that follows from the map. It contains only values and
// pure functions.
//
// [Apply] maintains these invariants:
//
//  1. A command that has an effect increments the epoch. Commands describe a desired state, so they are idempotent and
//     need no sessions.
//  2. The cluster ID and a group's initial voters never change, no group is removed, the feature level never decreases,
//     and no node ID is reused.
//  3. Each holder of a group is a member.
//  4. No two members have the same address.
//  5. There are at least as many active members as the effective replication factor.
package directory

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/ring"
)

// The defaults and limits of [ring.Settings].
const (
	DefaultReplicas = 3
	// DefaultGrace is longer than a machine takes to boot, or Kubernetes to move a pod.
	DefaultGrace = 15 * time.Minute
	MinGrace     = time.Second
)

// maxID is the highest node ID. Higher IDs belong to clients.
const maxID = math.MaxInt64

// FirstMap returns the initial map of a new cluster. Zero settings get their defaults.
func FirstMap(cluster uint64, name string, members []ring.Member, partitions int, s ring.Settings) (ring.Map, error) {
	s.Replicas, s.Grace = cmp.Or(s.Replicas, DefaultReplicas), cmp.Or(s.Grace, DefaultGrace)
	m := ring.Map{
		Cluster: cluster, Epoch: 1, Members: members, Name: name,
		Replicas: min(s.Replicas, len(members)), Settings: s, Level: level.First,
	}
	for _, member := range members {
		m.NextID = max(m.NextID, member.ID+1)
	}
	var err error
	if m.Owners, err = place(members, partitions, m.Replicas); err != nil {
		return ring.Map{}, err
	}
	if m.DirectoryOwners, err = placeDirectory(members, len(members)); err != nil {
		return ring.Map{}, err
	}
	m.DirectoryFounders = m.DirectoryOwners
	if refusal := checkSettings(s, partitions); refusal != nil {
		return ring.Map{}, refusal
	}
	if _, err := ring.DecodeMap(m.AppendTo(nil)); err != nil {
		return ring.Map{}, fmt.Errorf("cluster names, zones and addresses are limited to %d bytes", ring.MaxTextBytes)
	}
	return m, nil
}

// Apply returns the map that results from the command c. If c is refused, it returns m and the reason. An uninitialized
// directory group has the zero map. The zero command changes nothing.
func Apply(m ring.Map, c Command) (ring.Map, *Refusal) {
	if m.Epoch == 0 && c.Kind != Bootstrap {
		return m, refuse(TryAgain, "the directory group is starting")
	}
	d := draft{m}
	d.Members, d.Moves = slices.Clone(m.Members), slices.Clone(m.Moves)
	var refusal *Refusal
	switch c.Kind {
	case 0:
	case Bootstrap:
		refusal = d.bootstrap(c.Map)
	case Join:
		refusal = d.join(c.Member)
	case Announce:
		refusal = d.announce(c.Member)
	case Drain:
		refusal = d.vacate(c.Nodes, ring.Draining, false)
	case Remove:
		refusal = d.vacate(c.Nodes, ring.Removing, c.Lost)
	case Keep:
		refusal = d.keep(c.Nodes)
	case Configure:
		refusal = d.configure(c.Settings)
	case Reconcile:
		refusal = d.reconcile(c.Steps)
	case Resize:
		refusal = d.resize(c)
	case AddRules, RemoveRules, AutomateRules, GroupRules, ForbidRules, AllowRules:
		refusal = d.editRules(c)
	case SwitchMaster, HandOver:
		refusal = d.switchMaster(c.Kind, c.Nodes)
	case FinishHandover:
		refusal = d.finishHandover(c.Nodes)
	case Lead:
		refusal = d.lead(c.Nodes)
	case Avoid, Allow:
		refusal = d.avoid(c.Kind, c.Nodes)
	case Heal:
		refusal = d.heal(c.Nodes)
	case RecordBackup:
		d.LastBackup, refusal = c.Time, c.Kind.CheckLevel(d.Level)
	case RecordArchive:
		refusal = d.recordArchive(c)
	default:
		refusal = refuse(Rejected, "the directory group does not support command %v", c.Kind)
	}
	if refusal != nil {
		return m, refusal
	}
	d.dropNewerFields()
	d.dropLapsedExceptions(m, c)
	d.updateAutoShrink(m, c)
	d.updateMasterEpoch(m)
	_, alive := activeMembers(d.Map)
	d.Replicas = min(max(d.Replicas, alive), d.Settings.Replicas)
	encoded := d.AppendTo(nil)
	if bytes.Equal(encoded, m.AppendTo(nil)) {
		return m, nil
	}
	next, err := ring.DecodeMap(encoded) // a map that nodes could not decode must not be stored
	if err != nil {
		return m, refuse(Rejected, "the cluster map would be invalid: %v", err)
	}
	next.Epoch++
	return next, nil
}

// A draft is a map whose Members and Moves are copies, and may be modified.
type draft struct{ ring.Map }

// dropNewerFields clears the fields that the cluster's feature level does not support. Older releases skip these fields
// in commands, and all replicas must compute the same map.
func (d *draft) dropNewerFields() {
	if d.Level < StandaloneLevel {
		d.Settings.SentinelNames = ""
	}
	if d.Level < BalanceLevel {
		d.Balance = ring.Balance{}
	}
	if d.Level < matchedLevel {
		d.Settings.Directory = 0
	}
	for i := range d.Members {
		m := &d.Members[i]
		if d.Level < SentinelPortLevel {
			m.Sentinel = ""
		}
		if d.Level < StandaloneLevel {
			m.Standalone = ""
		}
		if d.Level < ReplicaPortLevel {
			m.Replica = ""
		}
	}
}

func (d *draft) bootstrap(first ring.Map) *Refusal {
	switch {
	case d.Epoch > 0:
	case !first.Elastic() || first.Epoch != 1:
		return refuse(Rejected, "the map of epoch %d is not the initial map of a cluster", first.Epoch)
	default:
		d.Map = first
		d.Members = slices.Clone(first.Members)
	}
	return nil
}

// join adds a member in the state Joining. It receives replicas, or replaces another member, only after the controller
// has seen it running, because its process may exit before it has stored its ID.
func (d *draft) join(node ring.Member) *Refusal {
	switch {
	case node.Nonce == 0:
		return refuse(Rejected, "a join request needs a nonce")
	case slices.ContainsFunc(d.Members, func(m ring.Member) bool { return m.Nonce == node.Nonce }):
		return nil
	case len(d.Members) >= ring.MaxMembers || d.NextID > maxID:
		return refuse(Rejected, "a cluster is limited to %d members, with IDs up to %d", ring.MaxMembers, uint64(maxID))
	}
	explicit := node.Replaces != 0
	if old := d.at(node.Address); old != nil {
		if !old.Down {
			return refuse(TryAgain, "address %q belongs to node %d, which is not down: stop that node, or advertise a different address", node.Address, old.ID)
		}
		setAddresses(old, ring.Member{})
		if old.State == ring.Joining { // an earlier join attempt by the same machine
			node.Replaces = cmp.Or(node.Replaces, old.Replaces)
			d.forget(old.ID)
		} else if !explicit {
			node.Replaces = old.ID
			if d.Level >= displacedLevel && old.State != ring.Removing {
				old.Displaced, old.Prior = true, old.State
			}
		}
	}
	added := ring.Member{ID: d.NextID, Zone: node.Zone, Nonce: node.Nonce, State: ring.Joining}
	setAddresses(&added, node)
	if node.Replaces != 0 {
		old, refusal := d.find(node.Replaces)
		if refusal != nil {
			return refuse(Rejected, "%v, so it cannot be replaced", refusal)
		}
		added.Token, added.Replaces = cmp.Or(old.Token, old.ID), old.ID
		if explicit {
			clearDisplaced(old)
		}
	}
	d.Members = append(d.Members, added)
	d.NextID++
	return nil
}

// announce sets a node's address even if another member has it, because two nodes may have swapped addresses. That
// member then has no address until it announces one.
func (d *draft) announce(node ring.Member) *Refusal {
	m, refusal := d.find(node.ID)
	if refusal != nil {
		return refusal
	}
	if old := d.at(node.Address); old != nil {
		setAddresses(old, ring.Member{})
	}
	m.Zone = node.Zone
	setAddresses(m, node)
	return nil
}

func setAddresses(m *ring.Member, from ring.Member) {
	m.Address, m.Redis = from.Address, from.Redis
	m.Replica, m.Standalone, m.Sentinel = from.Replica, from.Standalone, from.Sentinel
}

// vacate sets nodes to Draining or Removing, unless their replicas could not be moved elsewhere.
func (d *draft) vacate(nodes []ring.NodeID, state ring.State, lost bool) *Refusal {
	_, aliveBefore := activeMembers(d.Map)
	var changed []ring.NodeID
	for _, id := range nodes {
		m, refusal := d.find(id)
		switch {
		case state == ring.Removing && d.WasRemoved(id):
		case refusal != nil:
			return refusal
		case m.State == ring.Joining && state == ring.Removing:
			d.forget(id)
		case m.State == ring.Joining:
			return refuse(TryAgain, "node %d is still joining: wait until it is up, or remove it", id)
		case lost && !m.Down:
			return refuse(TryAgain, "node %d is not down, so it cannot be declared lost: remove it without --lost", id)
		default:
			clearDisplaced(m)
			if lost {
				m.Downtime = d.Settings.Grace
			}
			if m.State != state {
				m.State, changed = state, append(changed, id)
			}
		}
	}
	for p := range d.Groups() {
		owners := d.OwnersOf(p)
		if down := d.down(owners); 2*len(down) >= len(owners) && len(ring.Without(owners, changed)) < len(owners) {
			return refuse(Rejected, "cannot move the replicas off %s: %s has no majority without %s. Start the missing nodes; if they are "+
				"permanently lost, see 'understudy recover --help'", NodeNames(changed), ring.GroupName(p), NodeNames(down))
		}
	}
	switch active, alive := activeMembers(d.Map); {
	case len(active) >= d.Replicas && alive >= min(aliveBefore, d.Replicas):
		return nil
	case alive == 0:
		return refuse(Rejected, "cannot move the replicas off %s: no node would remain to hold the data. Add a node first", NodeNames(nodes))
	default:
		return refuse(Rejected, "cannot move the replicas off %s: the replication factor is %d, and only %d of the nodes would remain. %s, "+
			"or keep fewer replicas with 'understudy settings --replication-factor %d'", NodeNames(nodes), d.Replicas, alive, d.howToAdd(nodes), alive)
	}
}

// howToAdd returns the advice for a cluster that has too few nodes to do without some of them.
func (d *draft) howToAdd(leaving []ring.NodeID) string {
	for _, id := range leaving {
		if m, _ := d.Member(id); m.Down && m.Address != "" {
			return fmt.Sprintf("To replace node %d, start a node with an empty data directory at its address, %s. Otherwise add a node first", id, m.Address)
		}
	}
	return "Add a node first"
}

func (d *draft) keep(nodes []ring.NodeID) *Refusal {
	for _, id := range nodes {
		m, refusal := d.find(id)
		if refusal != nil {
			return refusal
		}
		if m.State != ring.Joining {
			m.State = ring.Active
		}
		m.ForceHeal = false
		clearDisplaced(m)
		d.cancelReplacement(id)
	}
	return nil
}

func (d *draft) configure(s ring.Settings) *Refusal {
	s.Replicas, s.Grace = cmp.Or(s.Replicas, d.Settings.Replicas), cmp.Or(s.Grace, d.Settings.Grace)
	s.ElectionTimeout = cmp.Or(s.ElectionTimeout, d.Settings.ElectionTimeout)
	s.SentinelNames = cmp.Or(s.SentinelNames, d.Settings.SentinelNames)
	s.Directory = cmp.Or(s.Directory, d.Settings.Directory)
	if s.Directory > ring.MatchedDirectory && d.Level >= matchedLevel {
		return refuse(Rejected, "unknown directory placement %d", s.Directory)
	}
	if _, alive := activeMembers(d.Map); s.Replicas > max(alive, d.Settings.Replicas) && d.Level < AvailabilityLevel {
		return refuse(Rejected, "replication factor %d exceeds the number of available nodes (%d): add nodes first", s.Replicas, alive)
	}
	for i, m := range d.Members {
		if d.Dead(m) || m.Downtime > s.Grace { // a longer grace period does not revive a dead node
			d.Members[i].Downtime = s.Grace
		}
	}
	d.Settings = s
	return checkSettings(s, max(len(d.Owners), d.Resize.Partitions))
}

func checkSettings(s ring.Settings, partitions int) *Refusal {
	if most := min(ring.MaxVoters, ring.MaxReplicas/partitions); s.Replicas < 1 || s.Replicas > most {
		return refuse(Rejected, "invalid replication factor %d: choose 1 to %d", s.Replicas, most)
	}
	if s.Grace < MinGrace {
		return refuse(Rejected, "grace period %v is too short: choose %v or more", s.Grace, MinGrace)
	}
	return nil
}

func (d *draft) reconcile(s Steps) *Refusal {
	if s.Epoch != d.Epoch {
		return refuse(TryAgain, "the changes are based on epoch %d, but the cluster map is at epoch %d", s.Epoch, d.Epoch)
	}
	for _, seen := range s.Members {
		m, refusal := d.find(seen.ID)
		if refusal != nil {
			return refusal
		}
		if m.State == ring.Removing && seen.State == ring.Active && d.Level >= reinstatedLevel {
			d.cancelReplacement(m.ID) // one successor has failed, but there may be another
		}
		m.State, m.Down, m.Downtime = seen.State, seen.Down, seen.Downtime
		m.SlowDisk = seen.SlowDisk && d.Level >= AvailabilityLevel
		m.ForceHeal = m.ForceHeal && seen.ForceHeal
		m.LeftBehind = seen.LeftBehind && d.Level >= healLevel
		if m.Displaced && !seen.Displaced { // the displaced member has returned
			clearDisplaced(m)
			d.cancelReplacement(m.ID)
		}
	}
	if refusal := d.settle(s.Settle); refusal != nil {
		return refusal
	}
	for _, move := range s.Moves {
		earlier := d.takeMove(move.Partition)
		move.Via, move.Epoch = ring.Without(slices.Concat(earlier.Via, earlier.To), move.To), d.Epoch+1
		d.Moves = append(d.Moves, move)
	}
	for _, id := range s.Forget {
		d.forget(id)
	}
	if refusal := d.advanceResize(s.Resize); refusal != nil {
		return refusal
	}
	d.Level = max(d.Level, s.Level)
	if s.Balance != nil {
		d.Balance = *s.Balance
	}
	if s.MatchDirectory {
		d.Settings.Directory = ring.MatchedDirectory
	}
	if active, _ := activeMembers(d.Map); len(active) < d.Replicas {
		return refuse(Rejected, "only %d active members would remain for %d replicas", len(active), d.Replicas)
	}
	return nil
}

func (d *draft) settle(ended []ring.Move) *Refusal {
	owners := slices.Clone(d.Owners)
	for _, end := range ended {
		p := end.Partition
		if !d.HasGroup(p) {
			return refuse(Rejected, "%s does not exist", ring.GroupName(p))
		}
		reached := d.takeMove(p).To
		if reached == nil {
			reached = d.OwnersOf(p)
		}
		switch {
		case !ring.SameNodes(end.To, reached):
			return refuse(Rejected, "%s has not moved to %s", ring.GroupName(p), NodeNames(end.To))
		case p == ring.Directory:
			d.DirectoryOwners = end.To
		default:
			owners[p] = end.To
		}
	}
	d.Map = d.WithOwners(owners)
	return nil
}

// takeMove removes the move of a group and returns it: the zero move if there is none.
func (d *draft) takeMove(p int) ring.Move {
	move, _ := d.Move(p)
	d.Moves = slices.DeleteFunc(d.Moves, func(m ring.Move) bool { return m.Partition == p })
	return move
}

func (d *draft) forget(id ring.NodeID) {
	d.Members = slices.DeleteFunc(d.Members, func(m ring.Member) bool { return m.ID == id })
	d.cancelReplacement(id)
}

func (d *draft) cancelReplacement(of ring.NodeID) {
	for i, m := range d.Members {
		if m.Replaces == of {
			d.Members[i].Replaces = 0
		}
	}
}

func clearDisplaced(m *ring.Member) { m.Displaced, m.Prior = false, 0 }

// find returns a pointer to the member with the given ID.
func (d *draft) find(id ring.NodeID) (*ring.Member, *Refusal) {
	if i := slices.IndexFunc(d.Members, func(m ring.Member) bool { return m.ID == id }); i >= 0 {
		return &d.Members[i], nil
	}
	if d.WasRemoved(id) {
		return nil, refuse(NodeRemoved, "node %d was removed from the cluster", id)
	}
	return nil, refuse(Rejected, "the cluster has no node %d", id)
}

// at returns a pointer to the member with the given address, or nil.
func (d *draft) at(address string) *ring.Member {
	i := slices.IndexFunc(d.Members, func(m ring.Member) bool { return m.Address == address })
	if i < 0 || address == "" {
		return nil
	}
	return &d.Members[i]
}

// down returns the given nodes that are down.
func (d *draft) down(nodes []ring.NodeID) (down []ring.NodeID) {
	for _, id := range nodes {
		if m, _ := d.Member(id); m.Down {
			down = append(down, id)
		}
	}
	return down
}

// NodeNames formats nodes for messages, as in "node 4" or "nodes 1, 2 and 4".
func NodeNames(nodes []ring.NodeID) string {
	text := "no node"
	for i, id := range slices.Sorted(slices.Values(nodes)) {
		switch {
		case len(nodes) == 1:
			text = fmt.Sprint("node ", id)
		case i == 0:
			text = fmt.Sprint("nodes ", id)
		case i < len(nodes)-1:
			text += fmt.Sprint(", ", id)
		default:
			text += fmt.Sprint(" and ", id)
		}
	}
	return text
}
