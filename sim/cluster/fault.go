package cluster

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// injected holds the faults that the harness has injected, and what it needs to undo them.
type injected struct {
	strikes       map[plan.FaultKind]int
	idle          map[plan.FaultKind]int // strikes that had no target
	disksHit      disksHit
	copies        diskCopies
	hostRequests  []hostRequest
	adminRequests uint64 // how many admin requests were sent to replicas
	lifts         []func()
	aimed         []*plan.Strike // strikes that wait for a phase of the coordinator
	// absent are the servers that stay away, each with the functions that bring it back.
	absent   map[actors.NodeID][]func()
	returned int // how many absent servers were brought back
	bands    []check.Annotation
	struck   []*plan.Strike // see [Live.Injected]
	trial    *trial         // nil unless an upgrade has been on trial
}

func newInjected() injected {
	return injected{strikes: map[plan.FaultKind]int{}, idle: map[plan.FaultKind]int{}, disksHit: newDisksHit(), copies: newDiskCopies(), absent: map[actors.NodeID][]func(){}}
}

// disksHit records the effects of earlier strikes that later strikes must take into account.
type disksHit struct {
	slowed   map[actors.NodeID]bool // servers whose disk is slow
	filled   map[actors.NodeID]bool // servers whose disk is full
	identity map[actors.NodeID]bool // servers whose log of disk IDs was damaged
	wiped    map[actors.NodeID]bool
	// damaged are the servers whose disk has lost durable data.
	damaged map[actors.NodeID]bool
	corrupt map[diskFile]bool // the snapshots in which a bit was flipped
}

type diskFile struct {
	node actors.NodeID
	name string
}

func newDisksHit() disksHit {
	return disksHit{
		slowed: map[actors.NodeID]bool{}, filled: map[actors.NodeID]bool{}, identity: map[actors.NodeID]bool{},
		wiped: map[actors.NodeID]bool{}, damaged: map[actors.NodeID]bool{}, corrupt: map[diskFile]bool{},
	}
}

// injectors inject a fault into a node. Each returns the function that lifts the fault, or nil if it finds nothing to
// do.
var injectors = map[plan.FaultKind]func(r *run, s *plan.Strike, n actors.NodeID) (lift func()){
	plan.Crash:            (*run).crash,
	plan.Stop:             (*run).stop,
	plan.Pause:            (*run).pause,
	plan.Stall:            (*run).stall,
	plan.Suspend:          (*run).suspend,
	plan.SlowNode:         (*run).slowNode,
	plan.CrashClient:      (*run).crashClient,
	plan.CloseClient:      (*run).closeClient,
	plan.Isolate:          (*run).isolate,
	plan.Split:            (*run).split,
	plan.CutLink:          (*run).cutLink,
	plan.CutPair:          (*run).cutPair,
	plan.CutClient:        (*run).cutPair,
	plan.Swizzle:          (*run).swizzle,
	plan.Clog:             (*run).clog,
	plan.ClogLink:         (*run).clogLink,
	plan.SlowDisk:         (*run).slowDisk,
	plan.StickDisk:        (*run).stickDisk,
	plan.ExhaustFiles:     (*run).exhaustFiles,
	plan.FailSync:         (*run).failSync,
	plan.FailAppend:       (*run).failAppend,
	plan.FailFile:         (*run).failFile,
	plan.FailRead:         (*run).failRead,
	plan.FillDisk:         (*run).fillDisk,
	plan.CrowdDisk:        (*run).crowdDisk,
	plan.Corrupt:          (*run).corrupt,
	plan.CorruptSnapshot:  (*run).corrupt,
	plan.RotSnapshot:      (*run).rotSnapshot,
	plan.Misdirect:        (*run).corrupt,
	plan.LoseLog:          (*run).corrupt,
	plan.LoseSnapshot:     (*run).corrupt,
	plan.Wipe:             (*run).wipe,
	plan.StaleDisk:        (*run).staleDisk,
	plan.JumpClock:        (*run).jumpClock,
	plan.DriftClock:       (*run).driftClock,
	plan.Transfer:         (*run).transfer,
	plan.ChangeMembers:    (*run).changeMembers,
	plan.Join:             (*run).join,
	plan.Drain:            (*run).drain,
	plan.Remove:           (*run).remove,
	plan.Keep:             (*run).keep,
	plan.Replace:          (*run).replace,
	plan.LoseNode:         (*run).loseNode,
	plan.LoseVolume:       (*run).loseVolume,
	plan.ChangeFactor:     (*run).changeFactor,
	plan.ChangeDirectory:  (*run).changeDirectory,
	plan.ChangePartitions: (*run).changePartitions,
	plan.ChangeRules:      (*run).changeRules,
	plan.ChangeUsers:      (*run).changeUsers,
	plan.Lead:             (*run).lead,
	plan.SwitchMaster:     (*run).switchMaster,
	plan.Avoid:            (*run).avoid,
	plan.MoveReplica:      (*run).moveReplica,
	plan.MoveLeader:       (*run).moveLeader,
	plan.PauseBalancing:   (*run).pauseBalancing,
	plan.RollBack:         (*run).rollBack,
	plan.Trial:            (*run).tryUpgrade,
	plan.Upgrade:          (*run).upgrade,
}

// inject carries out one strike of the plan, and records in the strike which node it hit.
func (r *run) inject(s *plan.Strike) {
	if r.elastic() && len(r.servers) == 1 {
		r.fleet.hadOneServer = true
	}
	for _, n := range r.targets(s) {
		if lift := injectors[s.Kind](r, s, n); lift != nil {
			r.recordInjection(s, n, lift)
			return
		}
	}
	r.idle[s.Kind]++ // no target is running, or none has the data to be damaged, such as a snapshot
}

// targets returns the candidate servers for a strike. The first server on which the fault has an effect is hit. If the
// target is down or paused, the next running server replaces it, because a fault on a stopped server shows nothing. A
// fault that needs a leader has no such replacement. If the fault needs something on the disk, all servers are tried in
// turn. Membership changes also apply to servers that are not running.
func (r *run) targets(s *plan.Strike) (servers []actors.NodeID) {
	if c := s.Target.Client; c != 0 {
		return r.targetClient(actors.ClientBit | actors.NodeID(c))
	}
	n := actors.NodeID(s.Target.Node)
	if s.Target.Master && !s.Kind.OfPartition() {
		n = actors.NodeID(r.groupMap().SentinelMaster)
	}
	if n == 0 {
		n = actors.NodeID(r.monitor.leaders[groupAt(r.groupOfTarget(s.Target))])
	}
	first := r.position(n)
	for i := range r.servers {
		n := r.servers[(first+i)%len(r.servers)]
		if (r.world.Up(n) && !r.world.Paused(n)) || s.Kind.Family() == plan.Growth {
			servers = append(servers, n)
		}
		if s.Kind.OfPartition() || (len(servers) > 0 && !s.Kind.TriesAllServers()) {
			break
		}
	}
	return servers
}

// position returns the index of n among the servers. If n is not among them, its number is taken modulo the number of
// servers.
func (r *run) position(n actors.NodeID) int {
	if i := slices.Index(r.servers, n); i >= 0 {
		return i
	}
	return int(n-1) % len(r.servers)
}

// targetClient returns the client c if it is running, and otherwise nothing.
func (r *run) targetClient(c actors.NodeID) []actors.NodeID {
	if !r.world.Up(c) {
		return nil
	}
	return []actors.NodeID{c}
}

// recordInjection records a strike that is in force until it is lifted.
func (r *run) recordInjection(s *plan.Strike, n actors.NodeID, lift func()) {
	s.Struck = int(n &^ actors.ClientBit)
	r.strikes[s.Kind]++
	if s.Kind.Family() != plan.Crashes && disturbsServers(s.Kind) {
		r.monitor.protocol.FaultInjected()
		lift = liftAll(lift, r.monitor.protocol.FaultLifted)
	}
	if f := s.Kind.Family(); f == plan.Cuts || f == plan.Clogs {
		r.hintEnded(n) // a false hint: n is alive, and may serve reads
	}
	r.annotate(s, n)
	if failures := failuresOf[s.Kind]; failures != nil {
		lift = r.countIfUsed(s.Kind, n, failures, lift)
	}
	actual := *s
	actual.At = r.world.Now()
	r.struck = append(r.struck, &actual)
	r.liftAfter(s.For, func() {
		actual.For = r.world.Now() - actual.At
		lift()
	})
}

// disturbsServers reports whether a kind of fault may by itself keep servers from working together. A change of the cluster
// does so only through the exits and moves that it causes.
func disturbsServers(k plan.FaultKind) bool {
	return !k.OfClient() && k != plan.JumpClock && k != plan.ChangeMembers && k.Family() != plan.Growth
}

// annotate records a strike in the trace, and as a band for the visualization.
func (r *run) annotate(s *plan.Strike, n actors.NodeID) {
	text := fmt.Sprintf("%s node %v for %v", s.Kind, n, s.For)
	switch s.Kind {
	case plan.Join:
		text = "join a new server"
	case plan.Trial:
		text = fmt.Sprintf("upgrade on trial for %v", s.For)
	case plan.ChangeUsers:
		text = "add a user"
	case plan.ChangeRules:
		text = "change a prefix rule"
	case plan.ChangeDirectory:
		text = "change the directory placement"
	case plan.PauseBalancing:
		text = fmt.Sprintf("turn balancing off for %v", s.For)
	case plan.ChangeFactor:
		text = fmt.Sprintf("%s to %d", s.Kind, s.Factor)
	case plan.ChangePartitions:
		text = fmt.Sprintf("%s to %d", s.Kind, s.Partitions)
	case plan.Drain, plan.Remove, plan.Keep, plan.Replace, plan.LoseNode, plan.Upgrade, plan.Lead, plan.SwitchMaster,
		plan.MoveReplica, plan.MoveLeader:
		text = fmt.Sprintf("%s node %v", s.Kind, n)
	}
	r.world.Note(text)
	now := r.world.Now()
	end := min(now+s.For, r.plan.Duration)
	r.bands = append(r.bands, check.Annotation{Tag: fmt.Sprintf("node %v", n), From: now, To: end, Text: string(s.Kind)})
}

// liftAfter lifts a fault after d, or earlier when everything is healed.
func (r *run) liftAfter(d time.Duration, lift func()) {
	lifted := false
	once := func() {
		if !lifted {
			lifted = true
			lift()
		}
	}
	r.lifts = append(r.lifts, once)
	r.world.After(d, once)
}

// countIfUsed wraps the lift function of a strike that fires only when its disk is used. If the disk never failed, the
// strike counts as having had no effect.
func (r *run) countIfUsed(k plan.FaultKind, n actors.NodeID, failures func(disk.Counts) uint64, lift func()) func() {
	before := failures(r.disks[n].Counts())
	return func() {
		if failures(r.disks[n].Counts()) == before {
			r.strikes[k]--
			r.idle[k]++
		}
		lift()
	}
}

// failuresOf gives, for each kind of fault that waits for a disk operation, the disk counter that rises when it fires.
var failuresOf = map[plan.FaultKind]func(disk.Counts) uint64{
	plan.FailSync:   func(c disk.Counts) uint64 { return c.SyncFailures },
	plan.FailAppend: func(c disk.Counts) uint64 { return c.WriteFailures },
	plan.FillDisk:   func(c disk.Counts) uint64 { return c.WriteFailures + c.Files.Failures },
	plan.FailFile:   func(c disk.Counts) uint64 { return c.Files.Failures },
	plan.FailRead:   func(c disk.Counts) uint64 { return c.Files.Failures },
}

// crash crashes a node: at once, or after a few more side effects, or after it has appended to a log.
func (r *run) crash(s *plan.Strike, n actors.NodeID) func() {
	switch {
	case s.AfterAppend:
		r.world.CrashAfterAppend(n, s.After)
	case s.After == 0:
		r.world.Crash(n)
	default:
		r.world.CrashAfter(n, s.After)
	}
	return func() { r.restart(n) }
}

// stop makes a node hand over its leaderships and then ends its process, perhaps before the handover is complete.
func (r *run) stop(s *plan.Strike, n actors.NodeID) func() {
	if r.terminate != nil {
		r.terminate(n)
	} else {
		r.monitor.protocol.Leaving(check.Node(n))
		r.world.Send(actors.Ref{Node: n, Name: wire.Name}, node.Leave{})
	}
	r.liftAfter(s.Grace, func() {
		if r.world.Up(n) {
			r.world.Crash(n)
		}
	})
	return func() { r.restart(n) }
}

// restart boots a node that is down. A node with a pending crash that has not fired yet crashes now.
func (r *run) restart(n actors.NodeID) {
	r.world.CrashAfter(n, noCrash)
	r.boot(n)
}

// boot starts the process of a server that is down, unless it is gone permanently.
func (r *run) boot(n actors.NodeID) {
	if slices.Contains(r.servers, n) {
		r.world.Restart(n)
	}
}

// noCrash is a crash countdown so large that it never fires.
const noCrash = 1 << (bits.UintSize - 4)

func (r *run) pause(_ *plan.Strike, n actors.NodeID) func() {
	r.world.Pause(n)
	return func() { r.world.Resume(n) }
}

// stall pauses a node that is cut off from the other servers. The pause lasts for half of the strike. Clients can still
// reach the node.
func (r *run) stall(s *plan.Strike, n actors.NodeID) func() {
	r.liftAfter(s.For/2, r.pause(s, n))
	return r.isolate(s, n)
}

// suspend stalls a node together with its clocks. A time server corrects the wall clock when the node is reconnected.
func (r *run) suspend(s *plan.Strike, n actors.NodeID) func() {
	clock, began := r.world.Clock(n), r.world.Now()
	wall := clock.Wall()
	var lost time.Duration
	r.sampleClocks()
	r.world.Suspend(n)
	resume := liftAll(func() {
		r.sampleClocks()
		r.world.Resume(n)
		lost = r.world.Now() - began - clock.Wall().Sub(wall)
	})
	r.liftAfter(s.For/2, resume)
	return liftAll(resume, r.isolate(s, n), r.monitor.inexact(check.Node(n)), func() { r.shiftWall(n, lost) })
}

// slowFactor is how much slower a slow disk syncs, and a slow node computes.
const slowFactor = 100

// slowNode makes a node compute slowly.
func (r *run) slowNode(_ *plan.Strike, n actors.NodeID) func() {
	r.world.SetCost(n, slowFactor*r.cost(n))
	return liftAll(r.noteCost(n, slowFactor*r.cost(n)), func() { r.world.SetCost(n, r.cost(n)) })
}

// crashClient ends the process of a client. A new process later replaces it and continues its threads.
func (r *run) crashClient(_ *plan.Strike, c actors.NodeID) func() {
	r.world.Crash(c)
	for _, t := range r.threads {
		if t.client.Node == c {
			t.abandon()
		}
	}
	return func() { r.world.Restart(c) }
}

// closeClient asks a client to shut down, and ends its process when it has. By then it must have ended every call that it
// had received. Calls that the threads submit meanwhile are lost with the process.
func (r *run) closeClient(s *plan.Strike, c actors.NodeID) func() {
	var open []*operation
	for _, t := range r.threads {
		if t.client.Node == c {
			open = append(open, t.running...)
		}
	}
	for _, e := range open {
		e.cancelled = true
		e.contract.Cancelled()
	}
	ended := false
	end := func() {
		if !ended {
			ended = true
			r.crashClient(s, c)
		}
	}
	r.world.Send(r.threadRouter(c), router.Shut{Done: func() {
		for _, t := range r.threads {
			if i := slices.IndexFunc(t.running, func(e *operation) bool { return slices.Contains(open, e) }); i >= 0 {
				r.failf(check.Progress, "client %d was closed without ending a call\nrequest: %v", clientOf(c), t.running[i].call)
			}
		}
		r.world.After(0, end)
	}})
	return func() {
		end() // in case a full mailbox has dropped the message
		r.world.Restart(c)
	}
}

// jumpClock shifts a node's wall clock, perhaps only temporarily.
func (r *run) jumpClock(s *plan.Strike, n actors.NodeID) func() {
	r.shiftWall(n, s.By)
	if !s.Reverts {
		return func() {}
	}
	return func() { r.shiftWall(n, -s.By) }
}

// driftClock changes the rate of a node's clocks. The change survives a restart.
func (r *run) driftClock(s *plan.Strike, n actors.NodeID) func() {
	clock := r.world.Clock(n)
	before := clock.Drift()
	r.sampleClocks()
	clock.SetDrift(int64(s.Drift))
	r.noteDrift(n, s.Drift)
	return func() {
		r.sampleClocks()
		clock.SetDrift(before)
		r.monitor.setIrregular(n, max(before, -before) > maxExactDrift)
	}
}

// isolate cuts a node off from the other servers, and perhaps from the clients as
// well. A leader that only clients reach may answer them with old data.
func (r *run) isolate(s *plan.Strike, n actors.NodeID) func() {
	others := r.others(n)
	if s.Clients {
		others = append(others, r.clientNodes()...)
	}
	return r.network.Add(string(s.Kind), network.Partition{{n}, others})
}

// split partitions the network between the servers.
func (r *run) split(s *plan.Strike, _ actors.NodeID) func() {
	var sides network.Partition
	for _, side := range s.Sides {
		sides = append(sides, nodeIDs(side))
	}
	return r.network.Add(string(s.Kind), sides)
}

// cutLink stops the packets from n to one other server.
func (r *run) cutLink(s *plan.Strike, n actors.NodeID) func() {
	return r.network.Add(string(s.Kind), network.Cut{From: []actors.NodeID{n}, To: r.other(s, n)})
}

// cutPair stops the packets between n and one other server, both ways.
func (r *run) cutPair(s *plan.Strike, n actors.NodeID) func() {
	return r.network.Add(string(s.Kind), network.Partition{{n}, r.other(s, n)})
}

// swizzle cuts servers off one by one during the first half of the strike, and reconnects them in another order during
// the second half.
func (r *run) swizzle(s *plan.Strike, _ actors.NodeID) func() {
	cuts, heals := s.Sides[0], s.Sides[1]
	step := s.For / time.Duration(2*len(cuts))
	over := false
	for i, server := range cuts {
		n := actors.NodeID(server)
		back := time.Duration(slices.Index(heals, server)+1) * step
		r.world.After(time.Duration(i)*step, func() {
			if !over {
				cut := r.network.Add(string(s.Kind), network.Partition{{n}, r.others(n)})
				r.liftAfter(s.For/2-time.Duration(i)*step+back, cut)
			}
		})
	}
	return func() { over = true }
}

// clog holds back the packets from other servers to n.
func (r *run) clog(s *plan.Strike, n actors.NodeID) func() {
	return r.network.Add(string(s.Kind), network.Clog{
		From: r.others(n), To: []actors.NodeID{n}, Until: r.unclogged(s),
	})
}

// clogLink holds back the packets from n to one other server.
func (r *run) clogLink(s *plan.Strike, n actors.NodeID) func() {
	return r.network.Add(string(s.Kind), network.Clog{
		From: []actors.NodeID{n}, To: r.other(s, n), Until: r.unclogged(s),
	})
}

// unclogged returns when the packets that a strike holds back arrive: at the end of the strike, or at healing if that
// is earlier.
func (r *run) unclogged(s *plan.Strike) time.Duration {
	return min(r.world.Now()+s.For, r.plan.Duration)
}

// others returns all servers except n.
func (r *run) others(n actors.NodeID) []actors.NodeID {
	return slices.DeleteFunc(slices.Clone(r.servers), func(o actors.NodeID) bool { return o == n })
}

// other returns the server at the other end of the link of n that a strike hits. That is the server that the plan
// names, or the next server if the plan names n itself. It records the choice in the strike.
func (r *run) other(s *plan.Strike, n actors.NodeID) []actors.NodeID {
	i := r.position(actors.NodeID(s.To))
	if r.servers[i] == n {
		i = (i + 1) % len(r.servers)
	}
	s.To = int(r.servers[i])
	return nodeIDs([]int{s.To})
}

func (r *run) clientNodes() (ids []actors.NodeID) {
	for _, c := range r.clients {
		ids = append(ids, c.Node)
	}
	return ids
}

func nodeIDs(servers []int) (ids []actors.NodeID) {
	for _, n := range servers {
		ids = append(ids, actors.NodeID(n))
	}
	return ids
}
