package status

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A Cluster summarizes the status reports of all nodes.
type Cluster struct {
	Cluster    uint64      `json:"cluster"`
	Epoch      uint64      `json:"epoch"`
	Warnings   []string    `json:"warnings"`
	Nodes      []Node      `json:"nodes"`
	Partitions []Partition `json:"partitions"`
	Directory  *Directory  `json:"directory,omitempty"` // nil until the directory group has started
	Moves      []Move      `json:"moves"`
	Level      Level       `json:"featureLevel"`
	Rounds     *Rounds     `json:"rounds,omitempty"`
	// Withheld lists the lost replicas that healing has no capacity for.
	Withheld []Withheld `json:"withheldReplicas,omitempty"`
	// Resize is the change of the partition count that is in progress. Partitions then lists all groups that take part.
	Resize          *Resize `json:"partitionChange,omitempty"`
	AutomaticGrowth bool    `json:"automaticGrowth"`
	// GrowthCost describes the work across partitions if automatic growth has made it heavy.
	GrowthCost string `json:"growthCost,omitempty"`
	// CountAdvice describes a partition count that does not suit the nodes.
	CountAdvice string `json:"partitionCountAdvice,omitempty"`
	// PrefixRules is not set by [Summarize], because the HTTP port shows that summary without a login.
	PrefixRules PrefixRules `json:"prefixRules,omitzero"`
	// Problems, Balance and Survival are not set by [Summarize] either, because the metrics do not need these costly predictions.
	Problems []Problem `json:"problems,omitempty"`
	Balance  Balance   `json:"balance,omitzero"`
	Survival Survival  `json:"survival,omitzero"`
	// Eviction is nil unless the cluster has an eviction policy.
	Eviction *Eviction `json:"eviction,omitempty"`
	// Archive is nil unless the cluster is archived.
	Archive *Archive `json:"archive,omitempty"`
	// MemoryNotes lists why nodes may exceed their memory budgets, and what eviction may do unexpectedly.
	MemoryNotes []string `json:"memoryNotes,omitempty"`
	// WaitNotes names each reason for which commands keep waiting, with the nodes and a remedy.
	WaitNotes []string `json:"waitNotes,omitempty"`
	// RedeliveryNotes lists why popped elements keep returning although the cluster has no fault.
	RedeliveryNotes []string `json:"redeliveryNotes,omitempty"`
	// CatchUpNotes describes the progress of the nodes that are catching up, with a remedy if they cannot finish.
	CatchUpNotes []string `json:"catchUpNotes,omitempty"`
	// ComparisonNotes names the partitions whose replicas should have been compared by now.
	ComparisonNotes []string `json:"comparisonNotes,omitempty"`
	// ZoneNotes names the nodes whose zone was probably forgotten or misspelled.
	ZoneNotes []string `json:"zoneNotes,omitempty"`
	// SentinelMaster is the node to which Sentinel clients are sent. It is zero until a client has asked.
	SentinelMaster uint64 `json:"sentinelMaster,omitempty"`
	// Links has the link between each pair of nodes. With more than 64 nodes, it has only the faulty and slow links.
	Links []Link `json:"links"`

	findings []finding
}

// A Directory describes the directory group.
type Directory struct {
	Leader   uint64    `json:"leader"`
	Term     uint64    `json:"term"`
	Replicas []Replica `json:"replicas"`
}

// Groups returns the partitions and the directory group, which is described like a partition.
func (s Cluster) Groups() []Partition {
	d := s.Directory
	if d == nil {
		return s.Partitions
	}
	return append(slices.Clip(s.Partitions), Partition{Partition: ring.Directory, Leader: d.Leader, Term: d.Term, Replicas: d.Replicas})
}

// Sound reports whether nothing needs attention.
func (s Cluster) Sound() bool {
	down := func(n Node) bool { return n.State != "up" }
	return len(s.Warnings) == 0 && !slices.ContainsFunc(s.Nodes, down)
}

// A Node describes a member.
type Node struct {
	ID      uint64 `json:"id"`
	Address string `json:"address"`
	Redis   string `json:"redis"`
	// ReplicaAddress is the address of its replica port, if it has one.
	ReplicaAddress string `json:"replicaAddress,omitempty"`
	// StandaloneAddress is the address of its standalone port, if it has one.
	StandaloneAddress string `json:"standaloneAddress,omitempty"`
	// SentinelAddress is the address of its Sentinel port, if it has one.
	SentinelAddress string `json:"sentinelAddress,omitempty"`
	State           string `json:"state"` // up, leaving, recovering, waiting, or no answer
	// Condition and Reason are the parts of [Node.Describe]. The wording of the reason may change in any release.
	Condition Condition `json:"condition"`
	Reason    string    `json:"reason,omitempty"`
	// BrokenReplicas counts its replicas that have stopped because of an error, or are damaged.
	BrokenReplicas int `json:"brokenReplicas,omitempty"`
	// Unreachable reports that the node gave no answer although other nodes hear it.
	Unreachable bool `json:"unreachable,omitempty"`
	// Lagging reports that one of its replicas does not keep up with its leader.
	Lagging bool `json:"lagging,omitempty"`
	// Distant reports that its links to most other nodes are slow.
	Distant bool `json:"distant,omitempty"`
	// SlowDisk reports that its syncs stay far slower than a majority's. SyncLatency is their typical duration.
	SlowDisk    bool    `json:"slowDisk,omitempty"`
	SyncLatency Seconds `json:"syncLatencySeconds,omitempty"`
	// OutOfService reports that it turns away standalone clients, because it is cut off or was paused.
	OutOfService bool `json:"outOfService,omitempty"`
	// HasClusterClients reports that a Redis client has recently asked it for the masters of the slots.
	HasClusterClients bool `json:"hasClusterClients,omitempty"`
	// StrictCluster reports that it runs with --cluster-mode strict.
	StrictCluster bool `json:"strictCluster,omitempty"`
	// DirectoryDeleted reports that its data directory is gone, so that it holds its data only in memory.
	DirectoryDeleted bool `json:"directoryDeleted,omitempty"`
	// MissingFile is a file that was deleted from its data directory.
	MissingFile string      `json:"missingFile,omitempty"`
	Credentials Credentials `json:"credentials,omitzero"`
	// OpenPorts accept clients without any credentials: peer, redis, or both.
	OpenPorts []string `json:"openPorts,omitempty"`
	// UsersBypassed reports that the cluster has Redis users while the node's peer port is open.
	UsersBypassed bool `json:"usersBypassed,omitempty"`
	// SecretUser names a Redis user whose password is the node's secret.
	SecretUser string `json:"secretUser,omitempty"`
	// UsersUnconfirmed reports that the node refuses Redis clients, because its users may be outdated.
	UsersUnconfirmed bool `json:"usersUnconfirmed,omitempty"`
	// Damaged reports that the node's journal was missing data when the node started.
	Damaged bool `json:"damaged,omitempty"`
	// LeftBehind reports that the node's partitions continue without it, because its disk has stayed full. RebuiltIn is the rest
	// of its grace period.
	LeftBehind bool    `json:"leftBehind,omitempty"`
	RebuiltIn  Seconds `json:"rebuiltInSeconds,omitempty"`
	// Stuck reports that the node's disk does not respond.
	Stuck bool `json:"stuck,omitempty"`
	// Full reports that the node has reached --max-memory.
	Full   bool   `json:"full,omitempty"`
	Memory Memory `json:"memory,omitzero"`
	// CallsPerSecond is the recent rate of reads and writes in the partitions that it leads.
	CallsPerSecond uint64 `json:"callsPerSecond"`
	// LastingWaits are the reasons for which commands keep waiting on it.
	LastingWaits []LastingWait `json:"lastingWaits,omitempty"`
	// Disk describes its volume.
	Disk *Disk `json:"disk,omitempty"`
	// Forgetful reports that the node's records of the other members' disk IDs are damaged. Forgotten lists the members
	// whose records it has lost.
	Forgetful bool     `json:"forgetful,omitempty"`
	Forgotten []uint64 `json:"forgotten,omitempty"`

	// The other fields come from the cluster map.

	Zone       string  `json:"zone,omitempty"`
	Membership string  `json:"membership"` // active, joining, draining or removing
	Replaces   uint64  `json:"replaces,omitempty"`
	Down       bool    `json:"down,omitempty"`
	Dead       bool    `json:"dead,omitempty"`
	DeadIn     Seconds `json:"deadInSeconds,omitempty"`
	// Avoided reports that an operator keeps leadership and the Sentinel master away from it.
	Avoided bool `json:"avoided,omitempty"`
	// ForceHeal reports that an operator lets the rebuilding of its replicas fill other nodes.
	ForceHeal bool `json:"forceHeal,omitempty"`

	isRestoring bool // a replica is loading its snapshot
}

// A Partition describes a partition and those of its replicas that answered. While the count changes, the slots are
// those under the higher count.
type Partition struct {
	Partition int       `json:"partition"`
	FirstSlot uint16    `json:"firstSlot"`
	LastSlot  uint16    `json:"lastSlot"`
	Leader    uint64    `json:"leader"` // zero if none is known
	Term      uint64    `json:"term"`
	Replicas  []Replica `json:"replicas"`
	// DataBytes is the memory of the most current replica. CallsPerSecond is the recent rate of reads and writes at the leader.
	DataBytes      uint64 `json:"dataBytes"`
	CallsPerSecond uint64 `json:"callsPerSecond"`

	// Unavailable is [View.Unavailable].
	Unavailable bool `json:"unavailable,omitempty"`

	holders       []ring.NodeID
	leaderUnknown bool // all its running replicas are unreachable
}

// A Replica is the status that one replica has reported.
type Replica struct {
	Node    uint64 `json:"node"`
	Role    string `json:"role"`
	Term    uint64 `json:"term"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"`
	Keys    uint64 `json:"keys"`
	Hash    string `json:"hash"`
	// Lag counts the entries that the leader has committed and this replica has not applied. A busy cluster always shows some,
	// because the nodes answer at different moments. Lagging reports that the replica does not keep up.
	Lag     uint64  `json:"lag,omitempty"`
	Lagging bool    `json:"lagging,omitempty"`
	CatchUp CatchUp `json:"catchUp,omitzero"`
	// Snapshot is the log index of the newest snapshot, or zero. LogBytes is the size of the log.
	Snapshot uint64 `json:"snapshot"`
	LogBytes int    `json:"logBytes"`
	// Members describes the replica's Raft configuration, if that differs from the cluster map.
	Members string `json:"members,omitempty"`
	// Damaged reports that the replica has lost data, and does not vote until the others have repaired it. Stopped is
	// the reason why it does not take part in its group.
	Damaged bool   `json:"damaged,omitempty"`
	Stopped string `json:"stopped,omitempty"`
	// Alone reports that the map names no other replica.
	Alone bool `json:"alone,omitempty"`
	// HandingOver is the node to which this leader is transferring its leadership.
	HandingOver uint64 `json:"handingOver,omitempty"`
	// LockAge is how long the replica has held locks.
	LockAge    Seconds    `json:"lockAgeSeconds,omitempty"`
	Comparison Comparison `json:"comparison,omitzero"`
}

// Summarize arranges a view by node and partition, and finds what needs attention.
func Summarize(v View) Cluster {
	s := Cluster{Cluster: v.Cluster, Epoch: v.Epoch, Moves: v.ActiveMoves(), Level: v.levelStatus(), Rounds: v.roundsStatus()}
	s.Resize, s.AutomaticGrowth, s.GrowthCost = v.ActiveResize(), v.AutoGrow, v.growthCost()
	s.CountAdvice = v.countAdvice()
	s.Withheld = v.withheld()
	replicas := map[int][]Replica{}
	for _, m := range v.Members {
		s.Nodes = append(s.Nodes, v.Node(m))
		answer := v.Answers[m.ID]
		for _, r := range append(slices.Clip(answer.Replicas), answer.Directory) {
			if p := wire.Partition(r.Group); v.HasGroup(p) {
				replica := newReplicaStatus(m.ID, r, v.OwnersOf(p))
				replica.Lag, replica.Lagging = uint64(v.Lag(m.ID, p)), v.lags(m.ID, p)
				replica.CatchUp = v.catchUp(m.ID, p)
				replicas[p] = append(replicas[p], replica)
			}
		}
	}
	for p := range v.Span() {
		first, last := ring.SlotsOf(p, v.Span())
		s.Partitions = append(s.Partitions, v.newPartitionStatus(p, first, last, replicas[p]))
	}
	if v.Bootstrapped() {
		d := v.newPartitionStatus(ring.Directory, 0, 0, replicas[ring.Directory])
		s.Directory = &Directory{d.Leader, d.Term, d.Replicas}
	}
	links := v.links()
	s.addLinks(links)
	s.SentinelMaster, s.Eviction, s.Archive = v.SentinelMaster, v.evictionStatus(), v.archiveStatus()
	s.MemoryNotes = slices.Concat(s.memoryNotes(), s.evictionNotes())
	s.WaitNotes = s.waitNotes()
	s.RedeliveryNotes = v.redeliveryNotes()
	s.CatchUpNotes = v.catchUpNotes()
	s.ComparisonNotes = s.comparisonNotes()
	s.ZoneNotes = v.zoneNotes()
	s.addFindings(v, links)
	return s
}

// NoAnswer is the state of a node that did not answer.
const NoAnswer = "no answer"

// Node describes one member.
func (v View) Node(m ring.Member) Node {
	n := Node{
		ID: m.ID, Address: m.Address, Redis: m.Redis, State: "up",
		ReplicaAddress: m.Replica, StandaloneAddress: m.Standalone, SentinelAddress: m.Sentinel,
		ForceHeal: m.ForceHeal,
		Zone:      m.Zone, Membership: m.State.String(), Replaces: m.Replaces, Down: m.Down, Dead: m.Down && v.Dead(m), Avoided: m.Avoided,
	}
	graceLeft := Seconds(math.Ceil((v.Settings.Grace - m.Downtime).Seconds()))
	if n.Down && !n.Dead {
		n.DeadIn = graceLeft
	}
	if m.LeftBehind {
		n.LeftBehind, n.RebuiltIn = true, graceLeft
	}
	answer, answered := v.Answers[m.ID]
	n.OpenPorts, n.UsersBypassed = openPortsOf(answer), answer.Users > 0 && answer.PeerPortOpen
	n.UsersUnconfirmed, n.SecretUser = answer.UsersUnconfirmed, answer.Process.SecretUser
	switch {
	case !answered:
		n.State = NoAnswer
	case answer.Waiting:
		n.State = "waiting"
	case !answer.Recovered:
		n.State = "recovering"
	case answer.Leaving:
		n.State = "leaving"
	}
	n.Damaged, n.Stuck, n.Full, n.Forgetful = answer.Damaged, answer.Stuck, answer.Full, answer.Forgetful
	n.Unreachable, n.Lagging = v.isUnreachable(m.ID), len(v.lagging[m.ID]) > 0
	n.SlowDisk, n.SyncLatency = m.SlowDisk || answer.SlowDisk, Seconds(answer.SyncLatency.Seconds())
	n.OutOfService, n.DirectoryDeleted = answer.Process.OutOfService, answer.Process.DirectoryDeleted
	n.MissingFile, n.Credentials = answer.Process.MissingFile, newCredentials(answer.Process.Credentials)
	n.StrictCluster, n.HasClusterClients = answer.Process.StrictCluster, answer.Process.HasClusterClients
	n.Disk, n.Memory = newDiskStatus(answer.Disk), newMemory(answer)
	n.LastingWaits = lastingWaits(answer.Process.Waits)
	for _, r := range answer.Replicas {
		n.CallsPerSecond += r.CallRate
		if r.Raft.Damaged || (r.Stopped != "" && r.Stopped != message.Restoring) {
			n.BrokenReplicas++
		}
		n.isRestoring = n.isRestoring || r.Stopped == message.Restoring
	}
	for _, h := range answer.Hearings {
		if h.Forgotten {
			n.Forgotten = append(n.Forgotten, uint64(h.Node))
		}
	}
	n.Condition, n.Reason = n.condition()
	return n
}

func newReplicaStatus(id uint64, s message.Status, owners []ring.NodeID) Replica {
	return Replica{
		Node: id, Role: roleOf(s), Term: uint64(s.Raft.Vote.Term), Commit: uint64(s.Raft.Commit),
		Applied: uint64(s.Raft.Delivered), Keys: s.Summary.Items, Hash: fmt.Sprintf("%016x", s.Summary.Hash),
		Snapshot: uint64(s.Raft.Snapshot), LogBytes: s.Raft.LogBytes, Members: strangers(s.Raft.Configuration, owners),
		Alone: len(owners) == 1, Damaged: s.Raft.Damaged, Stopped: s.Stopped, HandingOver: uint64(s.Raft.TransferTarget),
		LockAge: Seconds(s.Locks.Age.Seconds()), Comparison: newComparison(s.Comparison),
	}
}

// roleOf is the role of a replica that takes part in its group.
func roleOf(s message.Status) string {
	if s.Stopped != "" {
		return "stopped"
	}
	return s.Raft.Role.String()
}

// strangers describes a Raft configuration. It returns "" in the normal case, in which the voters are exactly the
// owners.
func strangers(c raft.Configuration, owners []ring.NodeID) string {
	settled := len(c.Outgoing)+len(c.Learners)+len(c.Target) == 0
	same := func(a raft.ID, b ring.NodeID) bool { return uint64(a) == b }
	if len(c.Voters) == 0 || (settled && slices.EqualFunc(c.Voters, slices.Sorted(slices.Values(owners)), same)) {
		return ""
	}
	return c.String()
}

// newPartitionStatus describes a partition.
func (v View) newPartitionStatus(p int, first, last uint16, replicas []Replica) Partition {
	s := Partition{Partition: p, FirstSlot: first, LastSlot: last, Replicas: replicas, Leader: v.Leader(p)}
	s.Unavailable, s.holders = v.Unavailable(p), v.Holders(p)
	var applied uint64
	for _, r := range replicas {
		reported, _ := v.Answers[r.Node].Replica(p)
		if r.Applied >= applied && r.Stopped == "" {
			applied, s.DataBytes = r.Applied, reported.Summary.MemoryBytes
		}
		if r.Node == s.Leader {
			s.Term, s.CallsPerSecond = r.Term, reported.CallRate
		}
	}
	if s.Leader == 0 {
		s.Leader, s.leaderUnknown = v.reportedLeader(p), !v.lacksLeader(p)
	}
	return s
}

// Seconds is a duration that is encoded as a number in JSON.
type Seconds float64

// String formats s like a [time.Duration].
func (s Seconds) String() string { return (time.Duration(s*1000) * time.Millisecond).String() }

// HasReplicaPort reports whether the node serves replica reads.
func (n Node) HasReplicaPort() bool { return n.ReplicaAddress != "" }

// HasStandalonePort reports whether the node has a port that looks like a standalone Redis.
func (n Node) HasStandalonePort() bool { return n.StandaloneAddress != "" }
