package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// A Fault is a kind of fault that a scenario injects repeatedly. Each injection is a [Strike].
type Fault struct {
	Kind   FaultKind     `yaml:"kind"`
	Target TargetRule    `yaml:"target"`
	Every  time.Duration `yaml:"every"` // the mean time between two strikes
	For    time.Duration `yaml:"for"`   // the mean time until it is lifted
}

// A TargetRule selects the servers that a fault's strikes hit.
type TargetRule string

// The target rules.
const (
	Any        TargetRule = "any"        // a random server for each strike
	Leader     TargetRule = "leader"     // the leader of a random partition for each strike
	Next       TargetRule = "next"       // the servers in turn
	All        TargetRule = "all"        // every server at once
	Controller TargetRule = "controller" // the leader of an elastic cluster's directory group
	// Coordinator is the leader of partition 0, when it next reaches a [Phase] that is drawn for each strike.
	Coordinator TargetRule = "coordinator"
	// Master is the Sentinel master, or the leader of partition 0 while the cluster has none.
	Master TargetRule = "master"
)

var targetRules = []TargetRule{Any, Leader, Next, All, Controller, Coordinator, Master}

// A Phase is a point in the coordinator's protocol.
type Phase string

// The phases.
const (
	Opening   Phase = "opening"   // it has asked for a new epoch
	Locking   Phase = "locking"   // it has sent a step
	Locked    Phase = "locked"    // a step is committed
	Deciding  Phase = "deciding"  // it has sent a decision
	Decided   Phase = "decided"   // a decision is committed
	Releasing Phase = "releasing" // it has sent a release
)

var phases = []Phase{Opening, Locking, Locked, Deciding, Decided, Releasing}

// A FaultKind is what a fault does. In the description of each kind, brackets mark the fields of a [Strike] that it
// uses in addition to the time and the target.
type FaultKind string

// The kinds of fault.
const (
	// Crash kills a process after some more effects [After]. Data that its disk has not synced may be lost.
	Crash FaultKind = "crash"
	// Stop asks a node to hand over its leaderships, and ends its process after a grace period [Grace].
	Stop FaultKind = "stop"
	// Pause suspends a process for a while. Its incoming messages wait.
	Pause FaultKind = "pause"
	// Isolate cuts all links between a node and the other servers in both directions, and optionally its links to the
	// clients [Clients].
	Isolate FaultKind = "isolate"
	// Split divides the servers into groups that cannot reach each other [Sides].
	Split FaultKind = "split"
	// CutLink stops packets from one node [To] another, in that direction only.
	CutLink FaultKind = "cut-link"
	// CutPair stops packets between one node and another [To], both ways. Both still reach
	// all others.
	CutPair FaultKind = "cut-pair"
	// CutClient stops packets between a client and a server [To], both ways. Both still reach
	// all others.
	CutClient FaultKind = "cut-client"
	// Swizzle cuts servers off from all others one by one, and reconnects them in another order [Sides]. The first list
	// is the order of the cuts, and the second is the order of the reconnections.
	Swizzle FaultKind = "swizzle"
	// Clog holds back the packets to a node, and then delivers them all at once.
	Clog FaultKind = "clog"
	// ClogLink is like Clog, for the packets from one node to another [To].
	ClogLink FaultKind = "clog-link"
	// Stall pauses a process while it is cut off from the other servers, and resumes it before it is reconnected. The
	// node then handles the waiting client requests with outdated knowledge.
	Stall FaultKind = "stall"
	// Suspend is like Stall, but the node's clocks stop during the pause. Its wall clock is corrected when the strike ends.
	// Leases are unsafe under this fault, so a scenario draws a stall instead for a plan with leases.
	Suspend FaultKind = "suspend"
	// SlowNode makes every call of an actor of a node take a hundred times as long.
	SlowNode FaultKind = "slow-node"
	// CrashClient kills a client's process. The outcome of its open calls stays unknown forever. A new process with new
	// sessions replaces it.
	CrashClient FaultKind = "crash-client"
	// CloseClient closes a client, which fails its calls, and then ends its process.
	CloseClient FaultKind = "close-client"
	// SlowDisk makes the syncs of a node a hundred times slower.
	SlowDisk FaultKind = "slow-disk"
	// FailSync makes the next sync of a node fail. The node must stop.
	FailSync FaultKind = "fail-sync"
	// FailAppend makes the next append to a log of a node fail. The node must stop.
	FailAppend FaultKind = "fail-append"
	// FailFile makes the next write or seal of a file of a node fail. The node must continue without the file.
	FailFile FaultKind = "fail-file"
	// FailRead restarts a process, and makes its first read of a file fail once. The replica that needs the file must
	// not treat it as lost. After a second restart, the read succeeds.
	FailRead FaultKind = "fail-read"
	// FillDisk lets a disk accept only some more bytes [After]. As with thin provisioning, the disk reports the failure
	// only at a sync. A node whose log runs out of space must stop.
	FillDisk FaultKind = "fill-disk"
	// CrowdDisk lets another process take the free space of a volume, except for some bytes [After]. The node must keep
	// running.
	CrowdDisk FaultKind = "crowd-disk"
	// StickDisk makes a node's disk complete no operations for a while.
	StickDisk FaultKind = "stick-disk"
	// ExhaustFiles prevents a node from opening or creating files for a while, as when clients have used up all file
	// descriptors. The node must continue with the files that are already open.
	ExhaustFiles FaultKind = "exhaust-files"
	// Corrupt damages a durable record [Pick] in a node's journal, and restarts the node. The node must detect the
	// damage, and the other nodes must repair its replicas.
	Corrupt FaultKind = "corrupt"
	// CorruptSnapshot is like Corrupt, for a snapshot [Pick].
	CorruptSnapshot FaultKind = "corrupt-snapshot"
	// RotSnapshot damages a snapshot [Pick] while the node keeps running. The node must detect the damage when it needs
	// the snapshot, and write a new snapshot.
	RotSnapshot FaultKind = "rot-snapshot"
	// Misdirect moves a durable record of a node's journal to the position of another record [Pick], and restarts the
	// node. The node must detect that both records are missing.
	Misdirect FaultKind = "misdirect"
	// LoseLog removes all records from the newest generation of a node's journal, and restarts the node. The node must
	// detect the loss.
	LoseLog FaultKind = "lose-log"
	// LoseSnapshot deletes a snapshot [Pick], and restarts the node. The node must detect the loss.
	LoseSnapshot FaultKind = "lose-snapshot"
	// Wipe gives a node an empty disk. The node must never participate again. Its replicas are replaced if an unused
	// server is available.
	Wipe FaultKind = "wipe"
	// StaleDisk copies a node's disk and lets the node continue. Later it restarts the node repeatedly on one of the
	// copies made so far [Pick]. The node must not participate while it runs on the copy. If it is a majority by itself
	// there, it must stop answering when another server contacts it. At the end, the node returns to its newest disk.
	StaleDisk FaultKind = "stale-disk"
	// JumpClock shifts a node's wall clock [By Reverts].
	JumpClock FaultKind = "jump-clock"
	// DriftClock changes how fast the clocks of a node run [Drift].
	DriftClock FaultKind = "drift-clock"
	// Transfer asks a partition's leader to transfer its leadership to a given server [To], or to a server of its
	// choice.
	Transfer FaultKind = "transfer"
	// ChangeMembers asks a partition's leader to change the group's members [Voters Learners].
	ChangeMembers FaultKind = "change-members"

	// The other kinds need an [Elastic] cluster.

	// Join starts a new server, which joins the cluster. Its process crashes a number of times [After] before it has
	// recorded its ID.
	Join FaultKind = "join"
	// Drain asks the directory group to move all replicas off a server.
	Drain FaultKind = "drain"
	// Remove asks the directory group to drain a server and remove it from the map. The server must then stop.
	Remove FaultKind = "remove"
	// Keep cancels the draining or the removal of a server.
	Keep FaultKind = "keep"
	// Replace starts a new server that takes the place of the target [After].
	Replace FaultKind = "replace"
	// LoseNode stops a server permanently. When the strike is lifted, an operator may remove or replace the server
	// [Then].
	LoseNode FaultKind = "lose-node"
	// LoseVolume removes a server and its disk. When the strike is lifted, a new server joins at the same address
	// [After]. The old disk may be mounted again later [Reverts]. Then the new server is lost or, if [Pick] is odd, the
	// old server returns at another address.
	LoseVolume FaultKind = "lose-volume"
	// ChangeFactor asks the directory group for another replication [Factor].
	ChangeFactor FaultKind = "change-factor"
	// ChangeDirectory asks for the other placement of the directory group, and for the matched placement when it is lifted.
	ChangeDirectory FaultKind = "change-directory"
	// ChangePartitions asks the directory group for another number of [Partitions]. When it is lifted, the operator may
	// ask for the earlier count again [Reverts], which reverses a change that has not ended.
	ChangePartitions FaultKind = "change-partitions"
	// ChangeRules adds a prefix rule for the beginning of a stored key [Pick], or removes the rules that overlap that
	// prefix. A new rule may be removed again when the strike is lifted [Reverts].
	ChangeRules FaultKind = "change-rules"
	// Upgrade restarts a server of a static cluster with a map that has a directory group. The server may be rolled
	// back [Reverts] as long as some other server has never had such a map.
	Upgrade FaultKind = "upgrade"
	// RollBack restarts a server with a release of a lower feature level [Pick], if its map allows that. The
	// first strike of a scenario comes at the start, before the level has risen.
	RollBack FaultKind = "roll-back"
	// Trial starts a new cluster with an older release [Pick]. An operator then upgrades all servers, of which at least
	// the target holds the feature level, and downgrades some or all, again and again. When the strike is lifted, the
	// operator keeps the new release and lets the level rise. Only a strike at the start has an effect.
	Trial FaultKind = "trial"
	// ChangeUsers asks the directory group to add a Redis user.
	ChangeUsers FaultKind = "change-users"
	// Lead asks the directory group to make a server the leader and the Sentinel master.
	Lead FaultKind = "lead"
	// SwitchMaster makes a server the Sentinel master as a front end does, whether or not it is fit to lead.
	SwitchMaster FaultKind = "switch-master"
	// Avoid asks the directory group to keep the roles of leader and Sentinel master away from a server. The server may
	// be allowed again when the strike is lifted [Reverts].
	Avoid FaultKind = "avoid"
	// MoveReplica moves one of a server's replicas to another server by hand [Pick].
	MoveReplica FaultKind = "move-replica"
	// MoveLeader makes a server the preferred leader of one of its partitions [Pick].
	MoveLeader FaultKind = "move-leader"
	// PauseBalancing turns automatic balancing off, and may remove all exceptions to the ring [Reverts]. Balancing is
	// turned on when the strike is lifted.
	PauseBalancing FaultKind = "pause-balancing"
)

// kinds lists the kinds in the order in which the documentation lists them.
var kinds = []FaultKind{
	Crash, Stop, Pause, Stall, Suspend, SlowNode, CrashClient, CloseClient, Isolate, Split, CutLink, CutPair, CutClient, Swizzle, Clog, ClogLink,
	SlowDisk, StickDisk, ExhaustFiles, FailSync, FailAppend, FailFile, FailRead, FillDisk, CrowdDisk, Corrupt, CorruptSnapshot, RotSnapshot,
	Misdirect, LoseLog, LoseSnapshot, Wipe, StaleDisk, JumpClock, DriftClock, Transfer, ChangeMembers,
	Join, Drain, Remove, Keep, Replace, LoseNode, LoseVolume, ChangeFactor, ChangePartitions, ChangeRules, Upgrade, RollBack, Trial,
	ChangeUsers, Lead, SwitchMaster, Avoid, ChangeDirectory, MoveReplica, MoveLeader, PauseBalancing,
}

// Kinds returns the kinds of fault in the order in which the documentation lists them.
func Kinds() []FaultKind { return slices.Clone(kinds) }

// Kinds returns the kinds of fault that a scenario asks for, in the order in which the documentation lists them.
func (s Scenario) Kinds() (asked []FaultKind) {
	for _, k := range kinds {
		of := func(f Fault) bool { return f.Kind == k }
		if slices.ContainsFunc(s.Faults, of) && !slices.Contains(s.Without, k.Family()) {
			asked = append(asked, k)
		}
	}
	return asked
}

// needsPeers reports whether a fault has no effect on a cluster with only one server.
func (k FaultKind) needsPeers() bool {
	switch k {
	case Isolate, Split, CutLink, CutPair, CutClient, Swizzle, Clog, ClogLink, Stall, Suspend, Transfer, ChangeMembers:
		return true
	}
	return k.DamagesDisk()
}

// DamagesDisk reports whether a fault destroys durable data.
func (k FaultKind) DamagesDisk() bool {
	switch k {
	case Corrupt, CorruptSnapshot, RotSnapshot, Misdirect, LoseLog, LoseSnapshot, Wipe, StaleDisk:
		return true
	}
	return false
}

// TriesAllServers reports whether a fault that has no effect on its target moves on to the next server on which it has
// an effect.
func (k FaultKind) TriesAllServers() bool {
	return k.DamagesDisk() || k == FailRead || k == Keep || k == LoseNode || k == LoseVolume
}

// hasPeer reports whether a fault concerns the link to another server.
func (k FaultKind) hasPeer() bool {
	return k == CutLink || k == CutPair || k == CutClient || k == ClogLink
}

// OfClient reports whether a fault hits a client, regardless of its target rule.
func (k FaultKind) OfClient() bool { return k == CrashClient || k == CloseClient || k == CutClient }

// OfPartition reports whether a fault hits the leader of a partition, regardless of its target rule.
func (k FaultKind) OfPartition() bool { return k == Transfer || k == ChangeMembers }

// A Strike is one injection of a fault. Its kind determines which of the fields below Target are used; see [FaultKind].
type Strike struct {
	At     time.Duration `yaml:"at"`
	For    time.Duration `yaml:"for"` // how long until it is lifted
	Kind   FaultKind     `yaml:"kind"`
	Target Target        `yaml:"target"`

	After       int           `yaml:"after,omitempty"`   // how many more effects or bytes are allowed
	AfterAppend bool          `yaml:"aimed,omitempty"`   // the effects are counted from the next append
	Grace       time.Duration `yaml:"grace,omitempty"`   // the time until the process ends
	Clients     bool          `yaml:"clients,omitempty"` // the clients are cut off too
	Sides       [][]int       `yaml:"sides,omitempty"`   // groups of servers that reach each other, or two orders of servers
	To          int           `yaml:"to,omitempty"`      // the other server
	By          time.Duration `yaml:"by,omitempty"`      // how far a clock jumps
	Reverts     bool          `yaml:"brief,omitempty"`   // the change is undone when the strike is lifted
	Drift       int           `yaml:"drift,omitempty"`   // the new drift of a clock, in parts per million
	Voters      []int         `yaml:"voters,omitempty"`
	Learners    []int         `yaml:"learners,omitempty"`
	Factor      int           `yaml:"factor,omitempty"` // the replication factor
	Partitions  int           `yaml:"partitions,omitempty"`
	Then        FaultKind     `yaml:"then,omitempty"` // Remove or Replace, for a lost node
	// Pick is a random number that selects what is damaged, and how. The candidates are known only when the strike is
	// injected.
	Pick uint64 `yaml:"pick,omitempty"`

	// Struck is the node that the strike hit in a run, or zero. It is only informative: the target is resolved again
	// when the plan is rerun.
	Struck int `yaml:"struck,omitempty"`
}

// A Target is what a strike hits: a server, a client, or the current leader of a group.
type Target struct {
	Node       int  // a server, unless zero
	Client     int  // a client, unless zero
	LeaderOf   int  // otherwise the leader of this partition, counted from 0
	Controller bool // the leader of the directory group instead
	// Phase, unless empty, delays a strike on the leader of partition 0 until its coordinator reaches that phase.
	Phase Phase
	// Master selects the Sentinel master instead of a leader, if the cluster has one.
	Master bool
}

// On returns the target for the server with the given number.
func On(node int) Target { return Target{Node: node} }

// LeaderOf returns the target for the server that leads a partition at the time of the strike.
func LeaderOf(partition int) Target { return Target{LeaderOf: partition} }

// OnController returns the target for the server that runs the controller at the time of the strike.
func OnController() Target { return Target{Controller: true} }

// OnClient returns the target for the client with the given number.
func OnClient(client int) Target { return Target{Client: client} }

// Group returns the partition whose leader a dynamic target selects, or [ring.Directory].
func (t Target) Group() int {
	if t.Controller {
		return ring.Directory
	}
	return t.LeaderOf
}

// Dynamic reports whether the target is known only at the time of the strike.
func (t Target) Dynamic() bool { return t.Node == 0 && t.Client == 0 }

const (
	leaderOf = "leader of "
	clientAt = "client "
	inPhase  = "coordinator when "
)

// String formats a target as it is written in a file.
func (t Target) String() string {
	switch {
	case t.Node != 0:
		return strconv.Itoa(t.Node)
	case t.Client != 0:
		return clientAt + strconv.Itoa(t.Client)
	case t.Controller:
		return string(Controller)
	case t.Master:
		return string(Master)
	case t.Phase != "":
		return inPhase + string(t.Phase)
	}
	return leaderOf + strconv.Itoa(t.LeaderOf)
}

// ParseTarget reads what String prints.
func ParseTarget(text string) (Target, error) {
	if text == string(Controller) {
		return OnController(), nil
	}
	if text == string(Master) {
		return Target{Master: true}, nil
	}
	if rest, aims := strings.CutPrefix(text, inPhase); aims {
		if !slices.Contains(phases, Phase(rest)) {
			return Target{}, fmt.Errorf("%q is not a phase of the coordinator; use one of %v", rest, phases)
		}
		return Target{Phase: Phase(rest)}, nil
	}
	if rest, leads := strings.CutPrefix(text, leaderOf); leads {
		if p, err := parseInt(rest); err == nil && p >= 0 {
			return LeaderOf(p), nil
		}
	} else if rest, works := strings.CutPrefix(text, clientAt); works {
		if c, err := parseInt(rest); err == nil && c > 0 {
			return OnClient(c), nil
		}
	} else if n, err := parseInt(text); err == nil && n > 0 {
		return On(n), nil
	}
	return Target{}, fmt.Errorf("%q is not a valid target; use a node number, or a target such as %q, %q or %q", text, LeaderOf(2), OnClient(1), OnController())
}

// A Family is a set of faults and permanent conditions that have a common cause. A scenario can omit families, to show
// which bugs they find.
type Family string

// The families.
const (
	Crashes      Family = "crashes"
	Pauses       Family = "pauses"
	Cuts         Family = "cuts"
	Packets      Family = "packets"
	Clogs        Family = "clogs"
	SlowDisks    Family = "slow-disks"
	FailingDisks Family = "failing-disks"
	Damage       Family = "damage"
	Clocks       Family = "clocks"
	Transfers    Family = "transfers"
	Members      Family = "members"
	Growth       Family = "growth"
	SmallSizes   Family = "sizes"
	LostClients  Family = "clients"
	FileDisks    Family = "real-files"
	Absences     Family = "absences"
)

// families lists the faults and conditions of each family.
var families = []struct {
	name       Family
	kinds      []FaultKind
	conditions string      // a description of its conditions, if it has any
	off        func(*Plan) // removes those conditions from a plan
}{
	{name: Crashes, kinds: []FaultKind{Crash, Stop}},
	{name: Pauses, kinds: []FaultKind{Pause, Stall, Suspend, SlowNode}, conditions: "slow CPUs",
		off: func(p *Plan) { p.Machines = nil }},
	{name: Cuts, kinds: []FaultKind{Isolate, Split, CutLink, CutPair, CutClient, Swizzle}},
	{name: Packets, conditions: "lost, duplicated, delayed and reordered packets, and high latency between nodes",
		off: func(p *Plan) {
			p.Network.Loss, p.Network.Duplicate, p.Network.Late = 0, 0, 0
			p.Network.Reorder, p.Network.Tail, p.SlowLinks = 0, 0, nil
		}},
	{name: Clogs, kinds: []FaultKind{Clog, ClogLink}, conditions: "limited bandwidth",
		off: func(p *Plan) { p.Limits.Bandwidth, p.Limits.Queue = 0, 0 }},
	{name: SlowDisks, kinds: []FaultKind{SlowDisk, StickDisk, ExhaustFiles}, conditions: "logs that are slow to open",
		off: func(p *Plan) { p.Disk.Open = 0 }},
	{name: FailingDisks, kinds: []FaultKind{FailSync, FailAppend, FailFile, FailRead, FillDisk, CrowdDisk}, conditions: "torn records",
		off: func(p *Plan) { p.Disk.Torn = 0 }},
	{name: Damage, kinds: []FaultKind{Corrupt, CorruptSnapshot, RotSnapshot, Misdirect, LoseLog, LoseSnapshot, Wipe, StaleDisk}},
	{name: Clocks, kinds: []FaultKind{JumpClock, DriftClock}, conditions: "clock drift and offset",
		off: func(p *Plan) { p.Clocks = nil }},
	{name: Transfers, kinds: []FaultKind{Transfer}},
	{name: Members, kinds: []FaultKind{ChangeMembers}},
	{name: Growth, kinds: []FaultKind{
		Join, Drain, Remove, Keep, Replace, LoseNode, LoseVolume, ChangeFactor, ChangePartitions, ChangeRules, Upgrade, RollBack, Trial,
		ChangeUsers, Lead, SwitchMaster, Avoid, ChangeDirectory, MoveReplica, MoveLeader, PauseBalancing,
	}},
	{name: SmallSizes, conditions: "limits smaller than the production defaults",
		off: func(p *Plan) { p.Limits = Limits{Bandwidth: p.Limits.Bandwidth, Queue: p.Limits.Queue} }},
	{name: LostClients, kinds: []FaultKind{CrashClient, CloseClient}},
	{name: FileDisks, conditions: "disks backed by real files", off: func(p *Plan) { p.Disk.Files = ModelFiles }},
	{name: Absences, conditions: "lasting faults of a minority of the nodes", off: func(p *Plan) { p.Absent = nil }},
}

// Families returns all families, in the order in which the documentation lists them.
func Families() (names []Family) {
	for _, f := range families {
		names = append(names, f.name)
	}
	return names
}

// ParseFamily returns the family of that name.
func ParseFamily(name string) (Family, error) {
	if !slices.Contains(Families(), Family(name)) {
		var names []string
		for _, f := range families {
			names = append(names, string(f.name))
		}
		return "", fmt.Errorf("%q is not a fault family%s", name, SuggestOrList(name, names))
	}
	return Family(name), nil
}

// Kinds returns the kinds of fault that belong to a family.
func (f Family) Kinds() []FaultKind { return slices.Clone(families[f.place()].kinds) }

// Conditions describes the permanent conditions that belong to a family, if it has any.
func (f Family) Conditions() string { return families[f.place()].conditions }

// place returns the index of a family in the list of all families. The family must exist.
func (f Family) place() int { return slices.Index(Families(), f) }

// Family returns the family to which a kind of fault belongs.
func (k FaultKind) Family() Family {
	for _, f := range families {
		if slices.Contains(f.kinds, k) {
			return f.name
		}
	}
	return ""
}

// leaveOut removes a family from a plan, and changes nothing else.
func (f Family) leaveOut(p *Plan) {
	it := families[f.place()]
	p.Strikes = slices.DeleteFunc(p.Strikes, func(s Strike) bool { return slices.Contains(it.kinds, s.Kind) })
	if it.off != nil {
		it.off(p)
	}
}

// Has reports whether a plan contains any fault or condition of a family.
func (p Plan) Has(f Family) bool {
	without := p
	without.Strikes = slices.Clone(p.Strikes)
	f.leaveOut(&without)
	return len(without.Strikes) < len(p.Strikes) || without.Network != p.Network || without.Disk != p.Disk ||
		without.Limits != p.Limits || len(without.Clocks) < len(p.Clocks) || len(without.SlowLinks) < len(p.SlowLinks) ||
		len(without.Machines) < len(p.Machines) || len(without.Absent) < len(p.Absent)
}
