package ring

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

// Directory is the partition number that stands for the directory group, the Raft group that replicates the map itself.
const Directory = Slots

// A Map assigns partitions to members during one epoch. It is immutable.
type Map struct {
	Cluster uint64 // the cluster's ID
	Epoch   uint64 // increases with every change
	Members []Member
	// Owners holds for each partition the members that replicate it, the preferred
	// leader first.
	Owners [][]NodeID
	// Founders holds the initial voters of each partition's Raft group. They are the same in every epoch, even if they
	// have left the cluster. Nil means that they equal Owners, except in a client's map, which omits them.
	Founders [][]NodeID

	// The remaining fields are zero in a cluster without a directory group, whose map never changes.

	Name              string // the cluster's human-readable name
	DirectoryOwners   []NodeID
	DirectoryFounders []NodeID
	// Moves are the moves in progress, at most one per group. A group's owners change when its move ends.
	Moves []Move
	// NextID is the ID for the next node that joins. IDs are never reused.
	NextID NodeID
	// Replicas is the effective replication factor. It rises to Settings.Replicas as nodes join.
	Replicas int
	Settings Settings
	// Level is the feature level, which the binaries of all members must support.
	Level uint64
	// UsersVersion counts the changes of the Redis users, which are stored separately from the map.
	UsersVersion uint64
	// LastBackup is when the last successful backup was taken, in seconds of Unix time, or zero.
	LastBackup uint64
	// LastArchive is the time up to which the cluster's archive is complete, in seconds of Unix time. It is zero if the
	// cluster has no archive, and below feature level 12.
	LastArchive uint64
	// ArchiveGaps is zero below feature level 13.
	ArchiveGaps ArchiveGaps

	// Layout is the result of the last completed change of the partition count, or zero. The partitions' stores hold
	// the current layout, and a client's map holds the newest layout that the client has seen. See [Map.Placement].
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
	// Rules are the rules that the cluster should have. The layout follows them while there are several partitions.
	Rules Rules
	// AutoRules lets the controller add and remove automatic rules, from feature level 15 on.
	AutoRules bool
	// RuleGroups has the operator's Rules that must share a partition with others. In place of a slot, each has the number
	// of its group, from 1. It is empty below feature level 18.
	RuleGroups Rules
	// Bans restricts the automatic rules. It is sorted by prefix, and empty below feature level 18.
	Bans []Ban
	// Balance is zero below feature level 18.
	Balance Balance
	// SentinelMaster is the node that standalone ports report as the master to Sentinel clients. It is zero until such
	// a client has asked, or an operator has chosen a leader. With one partition, leadership follows it.
	SentinelMaster NodeID
	// OutgoingMaster, unless zero, is the node that remains the master until it has drained its clients, in a planned switch
	// to SentinelMaster. It is zero below feature level 13.
	OutgoingMaster NodeID
	// MasterEpoch is the epoch at which the [Map.ActingMaster] took over, and is its fencing token. It is zero without a
	// master, and below feature level 13.
	MasterEpoch uint64
}

// ActingMaster returns the node that serves Sentinel clients now, or zero.
func (m Map) ActingMaster() NodeID {
	if m.OutgoingMaster != 0 {
		return m.OutgoingMaster
	}
	return m.SentinelMaster
}

// Settings are what an operator has chosen for the whole cluster.
type Settings struct {
	Replicas int // the replication factor
	// Grace is the grace period for which a member may be down before its replicas are rebuilt on other members.
	Grace time.Duration
	// ElectionTimeout is the election timeout of nodes that are not started with their own value.
	ElectionTimeout time.Duration
	// SentinelNames holds the [Settings.MasterNames], separated by commas.
	SentinelNames string
	// Directory is the rule that places the directory group. It is zero below feature level 18.
	Directory DirectoryPlacement
}

// A DirectoryPlacement is a rule that places the directory group. In a map, zero means [FixedDirectory].
type DirectoryPlacement uint8

// The rules. Their numbers are part of the format.
const (
	// FixedDirectory gives the group three replicas, or five in a cluster of five or more nodes.
	FixedDirectory DirectoryPlacement = iota + 1
	// MatchedDirectory departs from FixedDirectory wherever the partitions would otherwise tolerate more failures.
	MatchedDirectory
)

// String names the rule.
func (p DirectoryPlacement) String() string {
	if p == MatchedDirectory {
		return "matched"
	}
	return "fixed"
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
	// Via lists the nodes from earlier values of To. The group may have added them before it learned of the current To,
	// in which case they hold its data.
	Via []NodeID
	// Epoch is the epoch of the map in which To was set. It orders the membership requests to the group.
	Epoch uint64
}

// A Member is a node of the cluster and how to reach it.
type Member struct {
	ID NodeID
	// Zone is the member's failure domain, such as a rack. All members without a zone are in the same zone.
	Zone    string
	Address string // host:port for nodes and clients
	Redis   string // host:port for Redis clients; empty if it serves none
	// Replica is the host:port at which Redis clients read from any replica. It is empty if the member has
	// no such port, and below feature level 5.
	Replica string
	// Standalone is the host:port at which the member looks like a standalone Redis. It is empty if the member has no
	// such port, and below feature level 11.
	Standalone string
	// Sentinel is the host:port at which the member answers as a Redis Sentinel. It is empty if the member has no such
	// port, and below feature level 12.
	Sentinel string

	// Nonce is the random number by which a joining node recognizes its own entry in the map. It is zero for the
	// initial members.
	Nonce uint64
	// Token determines the member's positions on the hash ring. Zero means that its ID is used. A node inherits the
	// token of the member that it Replaces, and so gets the same partitions.
	Token    uint64
	Replaces NodeID
	State    State
	// Down reports that the member is currently not serving. Downtime increases while it is down, up to the grace
	// period, and decreases while it serves. So a node that fails repeatedly also uses up its grace period.
	Down     bool
	Downtime time.Duration
	// Displaced means that the member is being replaced only because a new node took its address. If it returns, it
	// goes back to the state Prior. Both are zero below feature level 4.
	Displaced bool
	Prior     State
	// Avoided means that an operator keeps leadership and the Sentinel master away from the member. SlowDisk means that
	// the controller does so, because the member's syncs are persistently far slower than a majority's. Both are false
	// below feature level 12.
	Avoided, SlowDisk bool
	// ForceHeal means that an operator lets the rebuilding of this failed member's replicas fill other nodes. It ends when
	// the member works again, and is false below feature level 18.
	ForceHeal bool
	// LeftBehind means that the member's disk has stayed full while other nodes had ample space. It gives up its roles, and
	// its groups accept writes without it. Its Downtime increases until space returns. It is false below feature level 18.
	LeftBehind bool
}

// Failing reports whether the replicas of m cannot be relied on, because it is down or left behind.
func (m Member) Failing() bool { return m.Down || m.LeftBehind }

// LeadsLast reports whether m should lead a group, or be the Sentinel master, only if no other node can.
func (m Member) LeadsLast() bool { return m.Avoided || m.SlowDisk || m.LeftBehind }

// A State is a member's stage in its life cycle, which determines whether it should hold replicas.
type State uint8

// The states. Their numbers are part of the format.
const (
	Active   State = iota // holds its share of the replicas
	Joining               // has an ID, but has not been seen running yet
	Draining              // gives up its replicas and stays a member
	Removing              // gives up its replicas and then leaves the cluster
)

// String names the state.
func (s State) String() string {
	if names := [...]string{"active", "joining", "draining", "removing"}; int(s) < len(names) {
		return names[s]
	}
	return fmt.Sprintf("State(%d)", uint8(s))
}

// Elastic reports whether the cluster has a directory group, so that its map can change.
func (m Map) Elastic() bool { return len(m.DirectoryOwners) > 0 }

// Bootstrapped reports whether m comes from the directory group. Each initial member computes the map of epoch 1 by
// itself. All later maps are identical on every node.
func (m Map) Bootstrapped() bool { return m.Elastic() && m.Epoch > 1 }

// OnlyArchiveDiffers reports whether m has another LastArchive than other, and is otherwise the same except for its
// epoch. An archived cluster gets such a map several times a minute.
func (m Map) OnlyArchiveDiffers(other Map) bool {
	if m.LastArchive == other.LastArchive {
		return false
	}
	m.Epoch, m.LastArchive = other.Epoch, other.LastArchive
	return bytes.Equal(m.AppendTo(nil), other.AppendTo(nil))
}

// Dead reports whether a member is down or left behind, and has used up its grace period.
func (m Map) Dead(member Member) bool { return member.Failing() && member.Downtime >= m.Settings.Grace }

// WasRemoved reports whether id has been permanently removed from the cluster.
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

// Member returns the member with the given ID, if there is one.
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

// Groups yields [Directory] if the cluster has a directory group, and then the partitions.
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

// GroupName returns the name of partition p, or of the directory group, for messages.
func GroupName(p int) string {
	if p == Directory {
		return "the directory group"
	}
	return fmt.Sprintf("partition %d", p)
}

// OwnersOf returns the owners of partition p, or of the directory group.
func (m Map) OwnersOf(p int) []NodeID {
	if p == Directory {
		return m.DirectoryOwners
	}
	return m.Owners[p]
}

// Move returns the move in progress for partition p or the directory group, if there is one.
func (m Map) Move(p int) (Move, bool) {
	for _, move := range m.Moves {
		if move.Partition == p {
			return move, true
		}
	}
	return Move{}, false
}

// Holders returns the nodes that may have a replica of the group p: its owners, followed by the other nodes in its
// move. The caller must not modify the list.
func (m Map) Holders(p int) []NodeID {
	holders := slices.Clip(m.OwnersOf(p))
	if move, moves := m.Move(p); moves {
		holders = append(holders, Without(move.To, holders)...)
		holders = append(holders, Without(move.Via, holders)...)
	}
	return holders
}

// Held returns, for each node, the number of groups of which it is one of the [Map.Holders].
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

// FoundersOf returns the initial voters of partition p, or of the directory group.
func (m Map) FoundersOf(p int) []NodeID {
	if p == Directory {
		return m.DirectoryFounders
	}
	if m.Founders == nil {
		return m.Owners[p]
	}
	return m.Founders[p]
}

// WithOwners returns m with new owners and unchanged initial voters.
func (m Map) WithOwners(owners [][]NodeID) Map {
	if m.Founders == nil {
		m.Founders = m.Owners
	}
	m.Owners = owners
	m.omitFounders()
	return m
}

// omitFounders sets Founders to nil if it equals Owners.
func (m *Map) omitFounders() {
	if slices.EqualFunc(m.Founders, m.Owners, slices.Equal[[]NodeID]) {
		m.Founders = nil
	}
}

// Owns reports whether id holds a replica of partition p.
func (m Map) Owns(id NodeID, p int) bool { return slices.Contains(m.OwnersOf(p), id) }

// PartitionsOf returns the partitions that have a replica on the node id, in order.
func (m Map) PartitionsOf(id NodeID) (partitions []int) {
	for p := range m.Owners {
		if m.Owns(id, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// Validate returns an error unless m is consistent: member IDs are distinct and nonzero, there is at least one
// partition, each group has initial voters, and its owners and moves list distinct members.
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
