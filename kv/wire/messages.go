package wire

import (
	"cmp"
	"math"
	"sort"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Name is the name of a node's root actor.
const Name = "node"

// CoordinatorName is the name of the actor that runs calls across partitions.
const CoordinatorName = "coordinator"

// A MapRequest asks a node for its [ClusterMap].
type MapRequest struct{}

// A ClusterMap is the cluster map together with additional information from the node that sends it.
type ClusterMap struct {
	ring.Map
	// Leaders has the leader of each partition as far as this node knows, zero if it does
	// not. It is a hint. Leaders may change while the Epoch of the map does not.
	Leaders []ring.NodeID
	// Stamp is the wall clock time, or approximately the newest stamp in the node's logs if that is later. It is zero
	// if this node does not know the time yet. A client that has seen no later stamp starts its sessions at this stamp.
	Stamp raft.Stamp
	// Users are sent only to the root actors of nodes, never to clients.
	Users directory.Users
	// UsersDelta, unless nil, takes the place of Users when the leader of the directory group announces a change.
	UsersDelta *directory.UsersDelta
}

// AppendTo appends the encoding of m to b.
func (m ClusterMap) AppendTo(b []byte) []byte {
	b = field.AppendElement(b, 1, m.Map.AppendTo(nil))
	count := min(m.Partitions(), len(m.Leaders)) // earlier releases do not see the other groups
	b = field.AppendUints(b, 2, m.Leaders[:count])
	b = field.AppendUints(b, 47, m.Leaders[count:])
	b = field.AppendBytes(b, 45, m.Users.AppendTo(nil))
	if m.UsersDelta != nil {
		b = field.AppendElement(b, 46, m.UsersDelta.AppendTo(nil))
	}
	return field.AppendNumber(b, 3, uint64(m.Stamp))
}

// DecodeClusterMap is the inverse of [ClusterMap.AppendTo]. The map it returns is
// valid and has one leader, perhaps zero, for each partition.
func DecodeClusterMap(b []byte) (ClusterMap, error) {
	var m ClusterMap
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			var err error
			m.Map, err = ring.DecodeMap(d.Bytes())
			d.Check(err == nil)
		case 2:
			m.Leaders = d.Uints(ring.Slots)
		case 47:
			m.Leaders = append(m.Leaders, d.Uints(ring.Slots)...)
		case 3:
			m.Stamp = raft.Stamp(d.Uint())
		case 45:
			m.Users = directory.ReadUsers(&d)
		case 46:
			m.UsersDelta = new(directory.ReadUsersDelta(&d))
		}
	}
	d.Check(len(m.Owners) > 0 && len(m.Leaders) == len(m.Owners))
	return m, d.Err("cluster map")
}

// Group returns the ID of the Raft group that replicates a partition. Partitions are numbered from zero and groups from
// one, because zero is not a valid group ID.
func Group(partition int) raft.GroupID { return raft.GroupID(partition) + 1 }

// DirectoryGroup is the ID of the directory group.
const DirectoryGroup raft.GroupID = ring.Directory + 1

// Partition is the inverse of [Group].
func Partition(g raft.GroupID) int { return int(g) - 1 }

// Host asks a node to start a replica that is about to be added to a group. The replica waits for the leader to add it.
// The message is ignored if the node already has a replica of the group. It is also ignored if the node's replica was
// removed, because that replica restarts by itself when it is added again.
type Host struct {
	Group raft.GroupID
}

// A StatusRequest asks a node for its [NodeStatus].
type StatusRequest struct {
	// ID is echoed in the answer, so that a delayed or duplicated answer to an earlier request can be recognized.
	ID uint64
	// Query is an encoded list of prefixes. Leaders report their sizes, in addition to the sizes of the cluster's rules.
	Query string
	// Reservation replaces the node's previous reservation. It is ignored unless the request comes from a controller.
	Reservation Reservation
}

// A Reservation asks a node to evict keys until a replica of the given size fits. The zero value asks for nothing.
type Reservation struct {
	Partition int
	Bytes     uint64
}

// AppendTo appends the encoding of q to b.
func (q StatusRequest) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, q.ID)
	b = field.AppendBytes(b, 2, []byte(q.Query))
	b = field.AppendNumber(b, 3, uint64(q.Reservation.Partition))
	return field.AppendNumber(b, 4, q.Reservation.Bytes)
}

// DecodeStatusRequest is the inverse of [StatusRequest.AppendTo].
func DecodeStatusRequest(b []byte) (q StatusRequest, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.ID = d.Uint()
		case 2:
			q.Query = d.Text(message.MaxReportBytes)
		case 3:
			q.Reservation.Partition = d.Int(ring.Slots - 1)
		case 4:
			q.Reservation.Bytes = d.Uint()
		}
	}
	return q, d.Err("status request")
}

// A NodeStatus is the state of a node and of its replicas, for operators and for tests.
type NodeStatus struct {
	ID actors.NodeID
	// Recovered reports that the node has read its journal. Until then, it runs no replicas.
	Recovered bool
	// Replicas is sorted by group. A replica that did not answer in time is missing.
	Replicas []message.Status
	// Waiting reports that the node is not participating yet. Its disk is new or has changed, and too few other nodes
	// have confirmed that they know of no earlier disk of this node.
	Waiting bool
	// Damaged reports that this process found data missing from the journal at startup.
	Damaged bool
	// Leaving reports that the node is shutting down.
	Leaving bool
	// Stuck reports that the disk is not responding. Meanwhile the node acknowledges nothing and falls behind.
	Stuck bool
	// Full reports that the node's keys and values have reached its memory limit, and that eviction cannot free memory.
	Full bool
	// Hearings describes the heartbeats from each other node, in the order of the map's members.
	Hearings []Hearing
	// Forgetful reports damage to the log in which the node records the other nodes' disks. The node has stopped
	// recording them, and [Hearing.Forgotten] shows which records are lost.
	Forgetful bool
	// CaughtUp reports that the node's replicas have caught up with their leaders at least once since the process
	// started.
	CaughtUp bool
	// Request is the ID of the [StatusRequest].
	Request uint64
	// MaxMemory is the node's memory limit in bytes. It is zero if the node has no limit or runs an older release.
	MaxMemory uint64
	// Raising reports that the cluster is new and is raising its feature level, which enables all commands and memory
	// limits.
	Raising bool
	// PeerPortOpen and RedisPortOpen report that the port accepts clients without any credentials.
	PeerPortOpen, RedisPortOpen bool

	// The remaining fields are zero if the node knows of no directory group, as in older releases.

	// Epoch is the epoch of the node's map.
	Epoch uint64
	// Level is the highest feature level that the node's binary supports. DiskLevel is the feature level that a binary
	// must support to start on the node's data directory.
	Level, DiskLevel uint64
	// Directory is the node's replica of the directory group. Its Group is zero if there is none.
	Directory message.Status
	// Waits is set only on the directory group's leader, and has at most [MaxWaits] elements.
	Waits []Wait
	// Withheld is also set only on that leader, and has at most one element for each member.
	Withheld []Withheld
	// Backlog is also set only on that leader, once its controller has examined the cluster.
	Backlog Backlog
	// Disk describes the volume of the data directory.
	Disk DiskStatus
	// Users is the number of users that the node knows, not counting an unchanged default user. UsersVersion is
	// the version that it enforces and has saved.
	Users, UsersVersion uint64
	// UsersUnconfirmed reports that the node does not serve Redis clients, because its users may be outdated.
	UsersUnconfirmed bool
	// VouchesForUsers reports that the node's users are confirmed, and that it serves with UsersVersion.
	VouchesForUsers bool
	// Coordinator is zero if the node has never led partition 0.
	Coordinator CoordinatorStatus
	Process     ProcessStatus
	// OldClients is the number of connected Go clients that cannot follow a change of the partition count.
	OldClients uint64
	// StaleClients are the IDs of such clients that the node has seen under another count.
	StaleClients []uint64
	// HashingClients is the number of connected Go clients that have used data and know no prefix rules.
	HashingClients uint64
	// SyncLatency is the typical duration of the journal's recent syncs, or zero if it is unknown. SyncStalls counts how
	// often a sync has taken far longer in the last two minutes.
	SyncLatency time.Duration
	SyncStalls  int
	// SlowDisk reports that the node's sync times are persistently far worse than a majority's: see
	// [ring.Member.SlowDisk].
	SlowDisk bool
	// HoldsLevel reports that the node keeps the controller from raising the feature level.
	HoldsLevel bool
	// MasterEpoch is the [ring.Map.MasterEpoch] that the Sentinel master gives its new connections. It is zero while the master
	// drains its clients. Other nodes report the epoch once the master has reported it to them.
	MasterEpoch uint64
	// ArchiveCover estimates for how long the node can keep entries for an archive that has stopped, at the present rate of
	// writes. It is zero if that is unknown.
	ArchiveCover time.Duration
	// CacheLossAge is how long ago eviction has removed most of the keys that it may remove. It is zero unless that was recent.
	CacheLossAge time.Duration
	// Scanned reports that a cluster client is scanning the keys of the partitions that the node leads.
	Scanned bool
	// Memory is not encoded, because only the node's own metrics need it.
	Memory MemoryUse
}

// MemoryUse holds the sizes, in bytes, that only a node's root actor knows.
type MemoryUse struct {
	// Work and Logs count against those shares of the memory budget.
	Work, Logs int64
	// Evictable is the part of the keys and values that the eviction policy covers.
	Evictable int64
}

// EvictedKeys counts the keys that were evicted in all replicas since they were loaded.
func (s NodeStatus) EvictedKeys() (n uint64) {
	for _, r := range s.Replicas {
		n += r.Summary.Evicted
	}
	return n
}

// ExpiredKeys counts the keys that have expired in all replicas since they were loaded.
func (s NodeStatus) ExpiredKeys() (n uint64) {
	for _, r := range s.Replicas {
		n += r.Summary.Expired
	}
	return n
}

// DataBytes estimates the memory of the keys and values of all replicas.
func (s NodeStatus) DataBytes() (n uint64) {
	for _, r := range s.Replicas {
		n += r.Summary.MemoryBytes
	}
	return n
}

// LibraryBytes returns the part of [NodeStatus.DataBytes] that holds function libraries.
func (s NodeStatus) LibraryBytes() (n uint64) {
	for _, r := range s.Replicas {
		n += r.Summary.LibraryBytes
	}
	return n
}

// Replica returns the status of the replica of partition p, or of the directory group, if there is one.
func (s NodeStatus) Replica(p int) (message.Status, bool) {
	if p == ring.Directory {
		return s.Directory, s.Directory.Group != 0
	}
	i, found := sort.Find(len(s.Replicas), func(i int) int { return cmp.Compare(Group(p), s.Replicas[i].Group) })
	if !found {
		return message.Status{}, false
	}
	return s.Replicas[i], true
}

// A Wait explains why a group has not reached its target placement. A group that is only queued behind other moves has
// no Wait.
type Wait struct {
	Partition int // or ring.Directory, or WholeCluster
	Reason    string
	// Resize means that a change of the partition count is waiting. Partition is then [WholeCluster].
	Resize bool
}

const (
	// WholeCluster is the value of [Wait.Partition] that stands for all groups.
	WholeCluster = -1
	// MaxWaits limits the Waits of a [NodeStatus].
	MaxWaits = 256
)

// A Hearing describes the heartbeats that a node has received from another node since its own process started.
type Hearing struct {
	Node actors.NodeID
	// Silent reports that nothing has arrived for an election timeout.
	Silent bool
	// Late is a cumulative histogram of late heartbeats. Late[i] counts the heartbeats that arrived at least
	// Lateness[i] heartbeat intervals after the previous one. The first heartbeat of a new process never counts as
	// late.
	Late [5]uint64
	// Forgotten reports that this node's record of the other node's disk is lost, or was never written because the log
	// of these records is damaged. This node could not detect that the other node has come back with a different disk.
	Forgotten bool
	// Deaf reports that the other node, according to its last heartbeat, is not receiving this node's heartbeats.
	Deaf bool
	// NeverMet reports that both nodes are initial members, and this node has never recorded the other's disk.
	NeverMet bool

	// The remaining fields are zero if the node runs an older release.

	// RoundTrip is the shortest recent round trip of heartbeats, or zero if it is unknown.
	RoundTrip time.Duration
	// TooSlow reports that RoundTrip has reached 40% of the election timeout.
	TooSlow bool
	// Overdue reports that several heartbeats are missing, although the other node is not yet Silent.
	Overdue bool
	// Unstable reports that the same process has recently fallen silent several times, or that one end has withdrawn
	// because the link is lossy.
	Unstable bool
	// ConnectError is why this node cannot open a new connection to the other node, although it has older connections.
	ConnectError string
	// LosesLargePackets reports that this node's small packets reach the other node, and its full-sized packets do not.
	LosesLargePackets bool
	// LastRoundTrip is the RoundTrip that a broken link had while it worked.
	LastRoundTrip time.Duration
	// Flapping reports that the link has just broken twice in quick succession. It is set earlier than Unstable, which warns operators.
	// A node that has withdrawn sets it for all its links.
	Flapping bool
	// Disk is the state that the other node has announced for its disk. It is DiskOK unless that disk is full.
	Disk DiskState
}

// Lateness holds the bucket bounds of [Hearing.Late], in heartbeat intervals. A punctual heartbeat arrives one interval
// after the previous one.
var Lateness = [len(Hearing{}.Late)]int{2, 3, 5, 10, 20}

// Count records a heartbeat in h.Late. after is the time since the previous heartbeat, and heartbeat is the heartbeat
// interval.
func (h *Hearing) Count(after, heartbeat time.Duration) {
	for i, beats := range Lateness {
		if after >= time.Duration(beats)*heartbeat {
			h.Late[i]++
		}
	}
}

// AppendTo appends the encoding of s to b.
func (s NodeStatus) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.ID))
	b = field.AppendBool(b, 2, s.Recovered)
	b = field.AppendBool(b, 30, s.PeerPortOpen)
	b = field.AppendBool(b, 29, s.RedisPortOpen)
	for _, replica := range s.Replicas {
		b = field.AppendElement(b, 3, replica.AppendTo(nil))
	}
	b = field.AppendBool(b, 4, s.Waiting)
	b = field.AppendBool(b, 5, s.Damaged)
	b = field.AppendBool(b, 6, s.Leaving)
	for _, h := range s.Hearings {
		b = field.AppendElement(b, 7, h.AppendTo(nil))
	}
	b = field.AppendBool(b, 8, s.Stuck)
	b = field.AppendBool(b, 9, s.Forgetful)
	b = field.AppendBool(b, 10, s.CaughtUp)
	b = field.AppendNumber(b, 11, s.Request)
	b = field.AppendNumber(b, 12, s.Epoch)
	b = field.AppendNumber(b, 13, s.Level)
	b = field.AppendNumber(b, 14, s.DiskLevel)
	b = field.AppendBytes(b, 40, s.Disk.AppendTo(nil))
	b = field.AppendBytes(b, 15, s.Directory.AppendTo(nil))
	for _, w := range s.Waits {
		group := field.AppendNumber(nil, 1, uint64(Group(w.Partition)))
		b = field.AppendElement(b, 16, field.AppendBool(field.AppendBytes(group, 2, []byte(w.Reason)), 3, w.Resize))
	}
	for _, w := range s.Withheld {
		b = field.AppendElement(b, 110, w.appendTo(nil))
	}
	b = field.AppendBytes(b, 111, s.Backlog.appendTo(nil))
	b = field.AppendBool(b, 120, s.Scanned)
	b = field.AppendNumber(b, 24, s.MaxMemory)
	b = field.AppendNumber(b, 96, uint64(s.CacheLossAge))
	b = field.AppendBool(b, 25, s.Raising)
	b = field.AppendNumber(b, 45, s.Users)
	b = field.AppendNumber(b, 46, s.UsersVersion)
	b = field.AppendBool(b, 47, s.UsersUnconfirmed)
	b = field.AppendBool(b, 44, s.VouchesForUsers)
	b = field.AppendBytes(b, 48, s.Coordinator.AppendTo(nil))
	b = field.AppendBytes(b, 49, s.Process.AppendTo(nil))
	b = field.AppendNumber(b, 50, s.OldClients)
	b = field.AppendUints(b, 51, s.StaleClients)
	b = field.AppendNumber(b, 52, s.HashingClients)
	b = field.AppendNumber(b, 60, uint64(s.SyncLatency))
	b = field.AppendNumber(b, 61, uint64(s.SyncStalls))
	b = field.AppendBool(b, 62, s.SlowDisk)
	b = field.AppendBool(b, 63, s.HoldsLevel)
	b = field.AppendNumber(b, 80, s.MasterEpoch)
	b = field.AppendNumber(b, 95, uint64(s.ArchiveCover))
	return field.AppendBool(b, 17, s.Full)
}

// DecodeNodeStatus is the inverse of [NodeStatus.AppendTo].
func DecodeNodeStatus(b []byte) (NodeStatus, error) {
	var s NodeStatus
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			s.ID = actors.NodeID(d.Uint())
		case 2:
			s.Recovered = d.Bool()
		case 30:
			s.PeerPortOpen = d.Bool()
		case 29:
			s.RedisPortOpen = d.Bool()
		case 3:
			d.Check(len(s.Replicas) < ring.Slots)
			s.Replicas = append(s.Replicas, readReplica(&d))
		case 4:
			s.Waiting = d.Bool()
		case 5:
			s.Damaged = d.Bool()
		case 6:
			s.Leaving = d.Bool()
		case 7:
			d.Check(len(s.Hearings) < ring.MaxMembers)
			h, err := DecodeHearing(d.Bytes())
			d.Check(err == nil)
			s.Hearings = append(s.Hearings, h)
		case 8:
			s.Stuck = d.Bool()
		case 9:
			s.Forgetful = d.Bool()
		case 10:
			s.CaughtUp = d.Bool()
		case 11:
			s.Request = d.Uint()
		case 12:
			s.Epoch = d.Uint()
		case 13:
			s.Level = d.Uint()
		case 14:
			s.DiskLevel = d.Uint()
		case 40:
			s.Disk = readDisk(&d)
		case 15:
			s.Directory = readReplica(&d)
		case 24:
			s.MaxMemory = d.Uint()
		case 25:
			s.Raising = d.Bool()
		case 16:
			d.Check(len(s.Waits) < MaxWaits)
			s.Waits = append(s.Waits, readWait(&d))
		case 120:
			s.Scanned = d.Bool()
		case 110:
			d.Check(len(s.Withheld) < ring.MaxMembers)
			s.Withheld = append(s.Withheld, readWithheld(&d))
		case 111:
			s.Backlog = readBacklog(&d)
		case 17:
			s.Full = d.Bool()
		case 45:
			s.Users = d.Uint()
		case 46:
			s.UsersVersion = d.Uint()
		case 47:
			s.UsersUnconfirmed = d.Bool()
		case 44:
			s.VouchesForUsers = d.Bool()
		case 48:
			s.Coordinator = readCoordinator(&d)
		case 49:
			s.Process = readProcess(&d)
		case 50:
			s.OldClients = d.Uint()
		case 52:
			s.HashingClients = d.Uint()
		case 51:
			s.StaleClients = d.Uints(MaxStaleClients)
		case 60:
			s.SyncLatency = time.Duration(min(d.Uint(), math.MaxInt64))
		case 61:
			s.SyncStalls = d.Int(math.MaxInt32)
		case 62:
			s.SlowDisk = d.Bool()
		case 63:
			s.HoldsLevel = d.Bool()
		case 80:
			s.MasterEpoch = d.Uint()
		case 95:
			s.ArchiveCover = time.Duration(min(d.Uint(), math.MaxInt64))
		case 96:
			s.CacheLossAge = time.Duration(min(d.Uint(), math.MaxInt64))
		}
	}
	return s, d.Err("node status")
}

func readReplica(outer *field.Reader) message.Status {
	s, err := message.DecodeStatus(outer.Bytes())
	outer.Check(err == nil)
	return s
}

func readWait(outer *field.Reader) Wait {
	w := Wait{Partition: WholeCluster}
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			w.Partition = Partition(raft.GroupID(d.Int(int(DirectoryGroup))))
		case 2:
			w.Reason = string(d.Bytes())
		case 3:
			w.Resize = d.Bool()
		}
	}
	outer.Check(!d.Failed())
	return w
}

// AppendTo appends the encoding of h to b.
func (h Hearing) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(h.Node))
	b = field.AppendBool(b, 2, h.Silent)
	b = field.AppendUints(b, 3, h.Late[:])
	b = field.AppendBool(b, 4, h.Forgotten)
	b = field.AppendBool(b, 9, h.NeverMet)
	b = field.AppendNumber(b, 10, uint64(h.RoundTrip))
	b = field.AppendBool(b, 11, h.TooSlow)
	b = field.AppendBool(b, 12, h.Overdue)
	b = field.AppendBool(b, 13, h.Unstable)
	b = field.AppendBytes(b, 14, []byte(h.ConnectError))
	b = field.AppendBool(b, 15, h.LosesLargePackets)
	b = field.AppendNumber(b, 16, uint64(h.LastRoundTrip))
	b = field.AppendBool(b, 17, h.Flapping)
	b = field.AppendNumber(b, 18, uint64(h.Disk))
	return field.AppendBool(b, 5, h.Deaf)
}

// DecodeHearing is the inverse of [Hearing.AppendTo].
func DecodeHearing(b []byte) (Hearing, error) {
	var h Hearing
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			h.Node = actors.NodeID(d.Uint())
		case 2:
			h.Silent = d.Bool()
		case 3:
			copy(h.Late[:], d.Uints(len(h.Late)))
		case 4:
			h.Forgotten = d.Bool()
		case 5:
			h.Deaf = d.Bool()
		case 9:
			h.NeverMet = d.Bool()
		case 10:
			h.RoundTrip = time.Duration(min(d.Uint(), math.MaxInt64))
		case 11:
			h.TooSlow = d.Bool()
		case 12:
			h.Overdue = d.Bool()
		case 13:
			h.Unstable = d.Bool()
		case 14:
			h.ConnectError = string(d.Bytes())
		case 15:
			h.LosesLargePackets = d.Bool()
		case 16:
			h.LastRoundTrip = time.Duration(min(d.Uint(), math.MaxInt64))
		case 17:
			h.Flapping = d.Bool()
		case 18:
			h.Disk = DiskState(d.Byte())
		}
	}
	d.Check(h.Node != 0)
	return h, d.Err("hearing")
}
