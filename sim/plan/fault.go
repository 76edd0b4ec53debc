package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// A Fault of a scenario strikes again and again while the scenario lasts.
type Fault struct {
	Kind   FaultKind     `yaml:"kind"`
	Target TargetRule    `yaml:"target"`
	Every  time.Duration `yaml:"every"` // the mean time between two strikes
	For    time.Duration `yaml:"for"`   // the mean time until it is lifted
}

// A TargetRule says which servers the strikes of a fault concern.
type TargetRule string

// The aims.
const (
	Any        TargetRule = "any"        // a server drawn anew each time
	Leader     TargetRule = "leader"     // the leader of a partition drawn anew each time
	Next       TargetRule = "next"       // the servers in turn
	All        TargetRule = "all"        // every server at once
	Controller TargetRule = "controller" // the leader of the directory of an elastic cluster
	// Coordinator is the leader of partition 0, when it next reaches a [Phase] that is drawn anew each time.
	Coordinator TargetRule = "coordinator"
)

var targetRules = []TargetRule{Any, Leader, Next, All, Controller, Coordinator}

// A Phase is a moment in the work of the coordinator.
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

// A FaultKind is what a fault does. In brackets: the fields of a [Strike] that it
// needs besides its time and target.
type FaultKind string

// The kinds of fault.
const (
	// Crash ends a process [After]: what its disk had not synced may be lost.
	Crash FaultKind = "crash"
	// Stop tells a node that it is going to be stopped, so that it hands over, and stops
	// it [Grace] later.
	Stop FaultKind = "stop"
	// Pause stops a process for a while; its messages wait.
	Pause FaultKind = "pause"
	// Isolate cuts all links of a node to other servers, both ways [Clients].
	Isolate FaultKind = "isolate"
	// Split divides the servers into [Sides] that cannot talk.
	Split FaultKind = "split"
	// CutLink stops packets from one node [To] another, in that direction only.
	CutLink FaultKind = "cut-link"
	// CutPair stops packets between one node and another [To], both ways. Both still reach
	// all others.
	CutPair FaultKind = "cut-pair"
	// CutClient stops packets between a client and a server [To], both ways. Both still reach
	// all others.
	CutClient FaultKind = "cut-client"
	// Swizzle cuts servers off from all others, one after the other, and lets them back in
	// another order [Sides]: the first list is the order of the cuts, the second that of
	// the healing.
	Swizzle FaultKind = "swizzle"
	// Clog holds the packets to a node back and then lets them go all at once.
	Clog FaultKind = "clog"
	// ClogLink does the same to the packets from one node [To] another.
	ClogLink FaultKind = "clog-link"
	// Stall stops a process while it is cut off from the other servers, and lets it go on
	// before it can talk to them again: what clients asked it meanwhile is answered by a
	// node that is alone with what it believed.
	Stall FaultKind = "stall"
	// SlowNode makes every call of an actor of a node take a hundred times as long.
	SlowNode FaultKind = "slow-node"
	// CrashClient ends the process of a client. What it had asked stays open for ever; a
	// new process with new sessions takes its place.
	CrashClient FaultKind = "crash-client"
	// CloseClient closes a client, which fails its calls, and then ends its process.
	CloseClient FaultKind = "close-client"
	// SlowDisk makes the syncs of a node a hundred times slower.
	SlowDisk FaultKind = "slow-disk"
	// FailSync makes the next sync of a node fail. The node must stop.
	FailSync FaultKind = "fail-sync"
	// FailAppend makes the next append to a log of a node fail. The node must stop.
	FailAppend FaultKind = "fail-append"
	// FailFile makes the next write or seal of a file of a node fail. The node must go on
	// without the file.
	FailFile FaultKind = "fail-file"
	// FailRead ends a process, and in its next life the first read of a file fails, once. The
	// replica that needs the file must not take it for lost; a third life reads it.
	FailRead FaultKind = "fail-read"
	// FillDisk lets a disk take only so many bytes more [After], and tell that only at a sync, as thin
	// provisioning does. A node whose log finds no room must stop.
	FillDisk FaultKind = "fill-disk"
	// CrowdDisk lets another process take the free space of a volume, except for some bytes [After]. The node
	// must go on.
	CrowdDisk FaultKind = "crowd-disk"
	// StickDisk lets nothing that the disk of a node was asked for end for a while.
	StickDisk FaultKind = "stick-disk"
	// ExhaustFiles lets a node open and create no file for a while, as when clients have taken
	// all descriptors. The node must go on with those that are open.
	ExhaustFiles FaultKind = "exhaust-files"
	// Corrupt damages something durable [Pick] in the journal of a node and restarts it.
	// The node must notice, and its replicas must be repaired by the others.
	Corrupt FaultKind = "corrupt"
	// CorruptSnapshot does the same to a snapshot [Pick].
	CorruptSnapshot FaultKind = "corrupt-snapshot"
	// RotSnapshot damages a snapshot [Pick] and lets the node run on. It must notice when
	// the snapshot is needed, and make another one.
	RotSnapshot FaultKind = "rot-snapshot"
	// Misdirect puts a durable record of the journal of a node where another one was [Pick]
	// and restarts the node, which must notice that both are missing.
	Misdirect FaultKind = "misdirect"
	// LoseLog takes all records out of the newest generation of the journal of a node and
	// restarts the node, which must notice.
	LoseLog FaultKind = "lose-log"
	// LoseSnapshot takes a snapshot away [Pick] and restarts the node, which must notice.
	LoseSnapshot FaultKind = "lose-snapshot"
	// Wipe gives a node an empty disk. It must never take part again; where there is a
	// server to spare its replicas are replaced.
	Wipe FaultKind = "wipe"
	// StaleDisk copies the disk of a node, lets it go on, and starts it later on one of the
	// copies that were ever made of it [Pick], again and again. It must not take part there.
	// If it is a majority by itself there, it must fall silent when another server contacts it.
	// At the end it is back on its newest disk.
	StaleDisk FaultKind = "stale-disk"
	// JumpClock moves the time of day of a node [By Reverts].
	JumpClock FaultKind = "jump-clock"
	// DriftClock changes how fast the clocks of a node run [Drift].
	DriftClock FaultKind = "drift-clock"
	// Transfer asks the target, the leader of a partition, to hand over [To] another, or to
	// one of its choice.
	Transfer FaultKind = "transfer"
	// ChangeMembers asks the target, the leader of a partition, for other members
	// [Voters Learners].
	ChangeMembers FaultKind = "change-members"

	// The other kinds need an [Elastic] cluster.

	// Join starts a new server, which joins. Its process loses the first so many ids [After].
	Join FaultKind = "join"
	// Drain asks the directory to take all replicas from a server.
	Drain FaultKind = "drain"
	// Remove asks it to drain a server and to forget it. The server must stop then.
	Remove FaultKind = "remove"
	// Keep calls off the draining or the removal of a server.
	Keep FaultKind = "keep"
	// Replace starts a new server that takes the place of the target [After].
	Replace FaultKind = "replace"
	// LoseNode ends a server for good. When it is lifted an operator may act [Then].
	LoseNode FaultKind = "lose-node"
	// LoseVolume takes a server and its disk away. When it is lifted a new one joins at its address
	// [After]. The disk may be mounted again after that [Reverts]: then the new server is lost,
	// or with an odd [Pick] the old one returns at another address.
	LoseVolume FaultKind = "lose-volume"
	// ChangeFactor asks the directory for another replication [Factor].
	ChangeFactor FaultKind = "change-factor"
	// ChangePartitions asks the directory for another number of [Partitions]. When it is lifted, the operator may ask
	// for the earlier count again [Reverts], which reverses a change that has not ended.
	ChangePartitions FaultKind = "change-partitions"
	// Upgrade restarts a server of a static cluster with a map that has a directory. It may go
	// back [Reverts] as long as another server has never had one.
	Upgrade FaultKind = "upgrade"
	// RollBack restarts a server with a release of a lower feature level [Pick], if its map allows that. The
	// first strike of a scenario comes at the start, before the level has risen.
	RollBack FaultKind = "roll-back"
	// ChangeUsers asks the directory to add a Redis user.
	ChangeUsers FaultKind = "change-users"
	// Lead asks the directory to make a server the leader and the Sentinel master.
	Lead FaultKind = "lead"
	// SwitchMaster makes a server the Sentinel master as a front end does, whether or not it is fit to lead.
	SwitchMaster FaultKind = "switch-master"
	// Avoid asks the directory to keep both roles away from a server. It may be allowed again when that is lifted [Reverts].
	Avoid FaultKind = "avoid"
)

// kinds lists the kinds in the order in which they are explained.
var kinds = []FaultKind{
	Crash, Stop, Pause, Stall, SlowNode, CrashClient, CloseClient, Isolate, Split, CutLink, CutPair, CutClient, Swizzle, Clog, ClogLink,
	SlowDisk, StickDisk, ExhaustFiles, FailSync, FailAppend, FailFile, FailRead, FillDisk, CrowdDisk, Corrupt, CorruptSnapshot, RotSnapshot,
	Misdirect, LoseLog, LoseSnapshot, Wipe, StaleDisk, JumpClock, DriftClock, Transfer, ChangeMembers,
	Join, Drain, Remove, Keep, Replace, LoseNode, LoseVolume, ChangeFactor, ChangePartitions, Upgrade, RollBack, ChangeUsers,
	Lead, SwitchMaster, Avoid,
}

// Kinds returns the kinds of fault in the order in which they are explained.
func Kinds() []FaultKind { return slices.Clone(kinds) }

// Kinds returns the kinds of fault that a scenario asks for, in the order in which they are
// explained.
func (s Scenario) Kinds() (asked []FaultKind) {
	for _, k := range kinds {
		of := func(f Fault) bool { return f.Kind == k }
		if slices.ContainsFunc(s.Faults, of) && !slices.Contains(s.Without, k.Family()) {
			asked = append(asked, k)
		}
	}
	return asked
}

// needsPeers reports whether a fault means nothing to a server without others.
func (k FaultKind) needsPeers() bool {
	switch k {
	case Isolate, Split, CutLink, CutPair, CutClient, Swizzle, Clog, ClogLink, Stall, Transfer, ChangeMembers:
		return true
	}
	return k.DamagesDisk()
}

// DamagesDisk reports whether a fault takes away what a disk had promised to keep.
func (k FaultKind) DamagesDisk() bool {
	switch k {
	case Corrupt, CorruptSnapshot, RotSnapshot, Misdirect, LoseLog, LoseSnapshot, Wipe, StaleDisk:
		return true
	}
	return false
}

// TriesAllServers reports whether a fault that finds nothing to do on its target strikes the next
// server on which it does.
func (k FaultKind) TriesAllServers() bool {
	return k.DamagesDisk() || k == FailRead || k == Keep || k == LoseNode || k == LoseVolume
}

// hasPeer reports whether a fault concerns the link to another server.
func (k FaultKind) hasPeer() bool {
	return k == CutLink || k == CutPair || k == CutClient || k == ClogLink
}

// OfClient reports whether a fault strikes a client, whatever its aim.
func (k FaultKind) OfClient() bool { return k == CrashClient || k == CloseClient || k == CutClient }

// OfPartition reports whether a fault concerns the leader of a partition, whatever
// its aim.
func (k FaultKind) OfPartition() bool { return k == Transfer || k == ChangeMembers }

// A Strike is one fault at one time. Which of the fields below Target mean something
// depends on the kind; [FaultKind] says.
type Strike struct {
	At     time.Duration `yaml:"at"`
	For    time.Duration `yaml:"for"` // how long until it is lifted
	Kind   FaultKind     `yaml:"kind"`
	Target Target        `yaml:"target"`

	After       int           `yaml:"after,omitempty"`   // effects, or bytes, that still happen
	AfterAppend bool          `yaml:"aimed,omitempty"`   // the effects are those after the next append
	Grace       time.Duration `yaml:"grace,omitempty"`   // until the process ends
	Clients     bool          `yaml:"clients,omitempty"` // these are cut off, too
	Sides       [][]int       `yaml:"sides,omitempty"`   // groups that reach each other, or orders of servers
	To          int           `yaml:"to,omitempty"`      // the other server
	By          time.Duration `yaml:"by,omitempty"`      // how far a clock jumps
	Reverts     bool          `yaml:"brief,omitempty"`   // it is put right when the strike is lifted
	Drift       int           `yaml:"drift,omitempty"`   // the new rate of a clock, in millionths
	Voters      []int         `yaml:"voters,omitempty"`
	Learners    []int         `yaml:"learners,omitempty"`
	Factor      int           `yaml:"factor,omitempty"` // of replication
	Partitions  int           `yaml:"partitions,omitempty"`
	Then        FaultKind     `yaml:"then,omitempty"` // Remove or Replace, of a node that is lost
	// Pick says which of the things that are there is damaged, and how. What is there
	// is known only when the time comes.
	Pick uint64 `yaml:"pick,omitempty"`

	// Struck is the node that was the target in a run, or zero. It is a record only: the
	// target is found anew when the plan runs again.
	Struck int `yaml:"struck,omitempty"`
}

// A Target is what is struck: a server, a client, or the leader of a group at that time.
type Target struct {
	Node       int  // unless zero
	Client     int  // unless zero
	LeaderOf   int  // a partition, from 0
	Controller bool // the leader of the directory instead
	// Phase, unless empty, delays a strike on the leader of partition 0 until its coordinator reaches that phase.
	Phase Phase
}

// On is the server of that number.
func On(node int) Target { return Target{Node: node} }

// LeaderOf is the leader of a partition at the time of the strike.
func LeaderOf(partition int) Target { return Target{LeaderOf: partition} }

// OnController is the server on which the controller runs at the time of the strike.
func OnController() Target { return Target{Controller: true} }

// OnClient is the client of that number.
func OnClient(client int) Target { return Target{Client: client} }

// Group returns the partition whose leader a dynamic target is, or [ring.Directory].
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

// String prints a target as it stands in a file.
func (t Target) String() string {
	switch {
	case t.Node != 0:
		return strconv.Itoa(t.Node)
	case t.Client != 0:
		return clientAt + strconv.Itoa(t.Client)
	case t.Controller:
		return string(Controller)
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

// A Family is faults, and conditions that hold all the time, which have one cause. A
// scenario can leave families out, to see what they are good for.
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

// families says of each what it consists of.
var families = []struct {
	name       Family
	kinds      []FaultKind
	conditions string      // in words, if there are any
	off        func(*Plan) // makes the conditions harmless, if there are any
}{
	{name: Crashes, kinds: []FaultKind{Crash, Stop}},
	{name: Pauses, kinds: []FaultKind{Pause, Stall, SlowNode}, conditions: "slow CPUs",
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
		Join, Drain, Remove, Keep, Replace, LoseNode, LoseVolume, ChangeFactor, ChangePartitions, Upgrade, RollBack, ChangeUsers,
		Lead, SwitchMaster, Avoid,
	}},
	{name: SmallSizes, conditions: "limits smaller than the production defaults",
		off: func(p *Plan) { p.Limits = Limits{Bandwidth: p.Limits.Bandwidth, Queue: p.Limits.Queue} }},
	{name: LostClients, kinds: []FaultKind{CrashClient, CloseClient}},
	{name: FileDisks, conditions: "disks backed by real files", off: func(p *Plan) { p.Disk.Files = ModelFiles }},
	{name: Absences, conditions: "lasting faults of a minority of the nodes", off: func(p *Plan) { p.Absent = nil }},
}

// Families returns all of them, in the order in which they are explained.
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

// Conditions says in words what belongs to a family and holds all the time, if anything
// does.
func (f Family) Conditions() string { return families[f.place()].conditions }

// place returns where a family, of which there is one, stands among all.
func (f Family) place() int { return slices.Index(Families(), f) }

// Family returns to which one a kind of fault belongs.
func (k FaultKind) Family() Family {
	for _, f := range families {
		if slices.Contains(f.kinds, k) {
			return f.name
		}
	}
	return ""
}

// leaveOut takes a family out of a plan, and leaves everything else as it was.
func (f Family) leaveOut(p *Plan) {
	it := families[f.place()]
	p.Strikes = slices.DeleteFunc(p.Strikes, func(s Strike) bool { return slices.Contains(it.kinds, s.Kind) })
	if it.off != nil {
		it.off(p)
	}
}

// Has reports whether anything of a family is in a plan.
func (p Plan) Has(f Family) bool {
	without := p
	without.Strikes = slices.Clone(p.Strikes)
	f.leaveOut(&without)
	return len(without.Strikes) < len(p.Strikes) || without.Network != p.Network || without.Disk != p.Disk ||
		without.Limits != p.Limits || len(without.Clocks) < len(p.Clocks) || len(without.SlowLinks) < len(p.SlowLinks) ||
		len(without.Machines) < len(p.Machines) || len(without.Absent) < len(p.Absent)
}
