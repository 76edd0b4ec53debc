package ring

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// Directory stands in the place of a partition for the Raft group that replicates the map itself.
const Directory = Slots

// A Map says which members hold which partitions during one epoch. It is never changed once made.
type Map struct {
	Cluster uint64 // which cluster this is
	Epoch   uint64 // grows with every change
	Members []Member
	// Owners holds for each partition the members that replicate it, the preferred
	// leader first.
	Owners [][]NodeID
	// Founders holds for each partition the first voters of its Raft group. They are the
	// same in every epoch, even if they have left the cluster. Nil: they are the Owners,
	// except in the map of a client, which is not told them.
	Founders [][]NodeID

	// The other fields are zero in a map without a directory, which never changes.

	Name              string // of the cluster, for people
	DirectoryOwners   []NodeID
	DirectoryFounders []NodeID
	// Moves are under way, at most one for each group. The owners change when a move has ended.
	Moves []Move
	// NextID is the id of the next node that joins. No id is given twice.
	NextID NodeID
	// Replicas is the replication factor in force. It rises to that of the Settings as nodes join.
	Replicas int
	Settings Settings
	// Level is the level of the state machine that the programs of all members must know.
	Level uint64
	// UsersVersion counts the changes of the Redis users, which are kept beside the map.
	UsersVersion uint64
	// LastBackup is when the last successful backup was taken, in seconds of Unix time, or zero.
	LastBackup uint64

	// Layout is the result of the last complete change of the partition count, or zero. The stores hold the layout in
	// force, and the map of a client has the newest one that the client has seen. See [Map.Placement].
	Layout Layout
	// Added is how many groups at the end of Owners were added after the cluster was created. Groups are never removed.
	// A group beyond the partition count is spare: it holds no keys, and is used again when the count rises.
	Added int
	// Founding is how many of the added groups, at the end of Owners, are not known to have elected a first leader.
	Founding int
	Resize   Resize
	// AutoGrow lets the controller raise the partition count when the cluster has more nodes than replicas.
	AutoGrow bool
	// AutoShrink lets the controller return to one partition, because an operator has left the cluster with no more nodes
	// than replicas. It is false below feature level 12.
	AutoShrink bool
	// SentinelMaster is the node that standalone ports name to Sentinel clients. It is zero until such a client has asked,
	// or an operator has chosen a leader. With one partition, leadership follows it.
	SentinelMaster NodeID
}

// Settings are what an operator has chosen for the whole cluster.
type Settings struct {
	Replicas int // the replication factor
	// Grace is how long a member may be down before its replicas are made anew on others.
	Grace time.Duration
	// ElectionTimeout is the one that nodes start with unless they are told another.
	ElectionTimeout time.Duration
	// SentinelNames holds the [Settings.MasterNames], separated by commas.
	SentinelNames string
}

// MasterNames returns the names under which Sentinel clients find the cluster.
func (s Settings) MasterNames() []string {
	if s.SentinelNames == "" {
		return []string{"mymaster"}
	}
	return strings.Split(s.SentinelNames, ",")
}

// A Move is a change of the voters of one group.
type Move struct {
	Partition int // or Directory
	To        []NodeID
	// Via are the nodes that an earlier To of this move named. The group may have reached them
	// before it heard of the present one, and then they hold its data.
	Via []NodeID
	// Epoch is that of the map in which To was set. It orders the requests to the group.
	Epoch uint64
}

// A Member is a node of the cluster and how to reach it.
type Member struct {
	ID NodeID
	// Zone is what fails together with it, such as a rack; members without zones are
	// all in one.
	Zone    string
	Address string // host:port for nodes and clients
	Redis   string // host:port for Redis clients; empty if it serves none
	// Replica is the host:port at which Redis clients read from any replica. It is empty if the member has
	// no such port, and below feature level 5.
	Replica string
	// Standalone is the host:port at which the member looks like a standalone Redis. It is empty if the member has no
	// such port, and below feature level 11.
	Standalone string

	// Nonce is the random number by which a node that joins recognises its member. It is
	// zero for the members of the first map.
	Nonce uint64
	// Token decides where the member stands on the ring; zero stands for its id. A node takes
	// the token of the one that it Replaces, and so gets the same partitions.
	Token    uint64
	Replaces NodeID
	State    State
	// Down says that the member does not serve at present. Downtime grows meanwhile, up to the
	// grace, and falls while it serves: a node that fails again and again runs out of grace, too.
	Down     bool
	Downtime time.Duration
	// Displaced says that the member is being replaced only because a new node took its address. If
	// it returns, it goes back to the state Prior. Both are zero below feature level 4.
	Displaced bool
	Prior     State
	// Avoided says that an operator keeps leadership and the Sentinel master away from the member. SlowDisk says that the
	// controller does so, because the member's syncs stay far slower than a majority's. Both are false below feature level 12.
	Avoided, SlowDisk bool
}

// LeadsLast reports whether m should lead a group, or be the Sentinel master, only if no other node can.
func (m Member) LeadsLast() bool { return m.Avoided || m.SlowDisk }

// A State says whether a member is to hold replicas.
type State uint8

// The states. Their numbers are part of the format.
const (
	Active   State = iota // holds its share
	Joining               // has an id, and has not been seen running yet
	Draining              // gives up its replicas and stays a member
	Removing              // gives up its replicas and is no member then
)

// String names the state.
func (s State) String() string {
	if names := [...]string{"active", "joining", "draining", "removing"}; int(s) < len(names) {
		return names[s]
	}
	return fmt.Sprintf("State(%d)", uint8(s))
}

// Elastic reports whether the cluster has a directory, so that its map can change.
func (m Map) Elastic() bool { return len(m.DirectoryOwners) > 0 }

// Bootstrapped reports whether m comes from the directory. Each founder computes the first map
// by itself; from the second on, an epoch has the same content everywhere.
func (m Map) Bootstrapped() bool { return m.Elastic() && m.Epoch > 1 }

// Dead reports whether a member has been down for the grace.
func (m Map) Dead(member Member) bool { return member.Down && member.Downtime >= m.Settings.Grace }

// WasRemoved reports whether id is no member, and never will be one.
func (m Map) WasRemoved(id NodeID) bool {
	return id != 0 && id < m.NextID && indexOf(m.Members, id) < 0
}

// Partitions returns the partition count. During a change, it is the count before that change. There may be more
// groups than partitions: see [Map.Added].
func (m Map) Partitions() int { return cmp.Or(m.Layout.Count, len(m.Owners)-m.Added) }

// Partition returns the partition that slot belongs to.
func (m Map) Partition(slot uint16) int { return Partition(slot, m.Partitions()) }

// Locate returns the partition that key belongs to.
func (m Map) Locate(key []byte) int {
	l := m.Placement()
	return l.Locate(key)
}

// SlotsOf returns the first and the last slot of partition p.
func (m Map) SlotsOf(p int) (first, last uint16) { return SlotsOf(p, m.Partitions()) }

// Member returns the member with that id, if there is one.
func (m Map) Member(id NodeID) (Member, bool) {
	if i := indexOf(m.Members, id); i >= 0 {
		return m.Members[i], true
	}
	return Member{}, false
}

// indexOf returns the position of a member, or -1. Members are usually listed by ascending IDs with few gaps,
// so the search goes backward from the last position that the member can have in such a list.
func indexOf(members []Member, id NodeID) int {
	end := int(min(id, NodeID(len(members))))
	for i := end - 1; i >= 0; i-- {
		if members[i].ID == id {
			return i
		}
	}
	for i := end; i < len(members); i++ {
		if members[i].ID == id {
			return i
		}
	}
	return -1
}

// Groups yields [Directory] if there is one, and then the partitions.
func (m Map) Groups() iter.Seq[int] {
	return func(yield func(int) bool) {
		if m.Elastic() && !yield(Directory) {
			return
		}
		for p := range m.Owners {
			if !yield(p) {
				return
			}
		}
	}
}

// HasGroup reports whether p is among the [Map.Groups].
func (m Map) HasGroup(p int) bool {
	return (p >= 0 && p < len(m.Owners)) || (p == Directory && m.Elastic())
}

// GroupName is what people call partition p, or the directory.
func GroupName(p int) string {
	if p == Directory {
		return "the directory group"
	}
	return fmt.Sprintf("partition %d", p)
}

// OwnersOf returns the owners of partition p, or of the directory.
func (m Map) OwnersOf(p int) []NodeID {
	if p == Directory {
		return m.DirectoryOwners
	}
	return m.Owners[p]
}

// Move returns the move of partition p, or of the directory, if one is under way.
func (m Map) Move(p int) (Move, bool) {
	for _, move := range m.Moves {
		if move.Partition == p {
			return move, true
		}
	}
	return Move{}, false
}

// Holders returns the nodes that may be members of the group p: its owners, and then the other
// nodes that its move names. The list must not be changed.
func (m Map) Holders(p int) []NodeID {
	holders := slices.Clip(m.OwnersOf(p))
	if move, moves := m.Move(p); moves {
		holders = append(holders, Without(move.To, holders)...)
		holders = append(holders, Without(move.Via, holders)...)
	}
	return holders
}

// Held returns of how many groups each node is a holder.
func (m Map) Held() map[NodeID]int {
	held := make(map[NodeID]int, len(m.Members))
	for p := range m.Groups() {
		for _, id := range m.Holders(p) {
			held[id]++
		}
	}
	return held
}

// Without returns a new list of the nodes that are not among others, in their order.
func Without(nodes, others []NodeID) (rest []NodeID) {
	for _, id := range nodes {
		if !slices.Contains(others, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// SameNodes reports whether two lists of distinct nodes differ at most in their order.
func SameNodes(a, b []NodeID) bool { return len(a) == len(b) && len(Without(a, b)) == 0 }

// FoundersOf returns the first voters of the Raft group of partition p, or of the directory.
func (m Map) FoundersOf(p int) []NodeID {
	if p == Directory {
		return m.DirectoryFounders
	}
	if m.Founders == nil {
		return m.Owners[p]
	}
	return m.Founders[p]
}

// WithOwners returns m with other owners and the same founders.
func (m Map) WithOwners(owners [][]NodeID) Map {
	if m.Founders == nil {
		m.Founders = m.Owners
	}
	m.Owners = owners
	m.omitFounders()
	return m
}

// omitFounders sets Founders to nil if they are the owners.
func (m *Map) omitFounders() {
	if slices.EqualFunc(m.Founders, m.Owners, slices.Equal[[]NodeID]) {
		m.Founders = nil
	}
}

// Owns reports whether id holds a replica of partition p.
func (m Map) Owns(id NodeID, p int) bool { return slices.Contains(m.OwnersOf(p), id) }

// PartitionsOf returns the partitions of which id holds a replica, in order.
func (m Map) PartitionsOf(id NodeID) (partitions []int) {
	for p := range m.Owners {
		if m.Owns(id, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// Validate returns nil if m makes sense: its ids are distinct and not zero, there are
// partitions, each group has founders, and its owners and moves name distinct members.
func (m Map) Validate() error {
	if err := validateMembers(m.Members); err != nil {
		return err
	}
	if err := cmp.Or(validatePartitions(len(m.Owners)), m.validateLayout()); err != nil {
		return err
	}
	if m.Founders != nil && len(m.Founders) != len(m.Owners) {
		return fmt.Errorf("ring: initial members are listed for %d partitions, but owners for %d", len(m.Founders), len(m.Owners))
	}
	for p := range m.Groups() {
		if err := cmp.Or(m.validateOwners(p, m.OwnersOf(p)), validateFounders(p, m.FoundersOf(p))); err != nil {
			return err
		}
	}
	for i, move := range m.Moves {
		p := move.Partition
		if !m.HasGroup(p) || slices.ContainsFunc(m.Moves[:i], func(other Move) bool { return other.Partition == p }) {
			return fmt.Errorf("ring: %s has two moves, or does not exist", GroupName(p))
		}
		if err := cmp.Or(m.validateOwners(p, move.To), m.validateOwners(p, m.Holders(p))); err != nil {
			return err
		}
	}
	switch {
	case !m.Elastic():
	case m.Replicas < 1 || m.Replicas > m.Settings.Replicas || m.Settings.Grace <= 0:
		return fmt.Errorf("ring: %d replicas are inconsistent with the settings %+v", m.Replicas, m.Settings)
	case slices.ContainsFunc(m.Members, func(member Member) bool { return member.ID >= m.NextID }):
		return errors.New("ring: a member has an ID that has not been assigned yet")
	}
	return nil
}

func (m Map) validateOwners(p int, owners []NodeID) error {
	if len(owners) == 0 {
		return fmt.Errorf("ring: %s has no owners", GroupName(p))
	}
	for i, id := range owners {
		if slices.Contains(owners[:i], id) {
			return fmt.Errorf("ring: %s has owner %d twice", GroupName(p), id)
		}
		if indexOf(m.Members, id) < 0 {
			return fmt.Errorf("ring: %s has owner %d, which is not a member", GroupName(p), id)
		}
	}
	return nil
}

func validateFounders(p int, founders []NodeID) error {
	if len(founders) == 0 {
		return fmt.Errorf("ring: %s has no initial members", GroupName(p))
	}
	for i, id := range founders {
		if id == 0 || slices.Contains(founders[:i], id) {
			return fmt.Errorf("ring: %s has initial members %d: IDs must be distinct and at least 1", GroupName(p), founders)
		}
	}
	return nil
}

func validateMembers(members []Member) error {
	if len(members) == 0 || len(members) > MaxMembers {
		return fmt.Errorf("ring: %d members: choose 1 to %d", len(members), MaxMembers)
	}
	seen := make(map[NodeID]bool, len(members))
	for _, member := range members {
		switch {
		case member.ID == 0:
			return fmt.Errorf("ring: member %q has ID 0: IDs start at 1", member.Address)
		case seen[member.ID]:
			return fmt.Errorf("ring: two members have ID %d: IDs must be unique", member.ID)
		}
		seen[member.ID] = true
	}
	return nil
}

func validatePartitions(count int) error {
	if count < 1 || count > Slots {
		return fmt.Errorf("ring: %d partitions: choose 1 to %d", count, Slots)
	}
	return nil
}
