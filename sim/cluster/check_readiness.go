package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// probes plays the role of the readiness monitor in each server's process, for an elastic cluster. It polls each
// server's status and applies the rules of package readiness. It then compares the verdicts with the disks and the
// logs.
type probes struct {
	run       *run
	processes map[actors.NodeID]*probed
	round     uint64 // the ID of the status requests
	stopped   bool
	// tolerant holds the groups that have or had three voters since the operator last asked for fewer.
	tolerant map[int]bool
	// relieved holds the successors whose predecessor became active again. They no longer replace any member.
	relieved map[ring.NodeID]bool
	// unsafe describes what was wrong in the previous round. A verdict may be one round out of date.
	unsafe string
}

// probed is the readiness state of a server's current process.
type probed struct {
	m         ring.Map        // the newest map that the process has
	status    wire.NodeStatus // the process's status in this round; zero until it has answered
	tracker   readiness.Tracker
	problems  []string
	wasReady  bool
	committed map[int]int  // how many entries each group had committed when the process began
	voted     map[int]bool // the groups in which the node was a voter at that time
}

const (
	probeRound = 250 * time.Millisecond
	// firstProbeID keeps the IDs of these requests distinct from the IDs of other requests that the harness sends.
	firstProbeID = 1 << 32
)

func newProbes(r *run) *probes {
	return &probes{
		run: r, processes: map[actors.NodeID]*probed{}, round: firstProbeID, tolerant: map[int]bool{}, relieved: map[ring.NodeID]bool{},
	}
}

// started records that a process of n starts with the map m.
func (p *probes) started(n actors.NodeID, m ring.Map) *probed {
	process := &probed{m: m, problems: []string{"the node is starting"}, committed: map[int]int{}, voted: map[int]bool{}}
	for g := range p.run.groups() {
		process.committed[g] = p.run.monitor.consensus.Committed(groupAt(g))
		process.voted[g] = p.run.monitor.consensus.Configuration(groupAt(g)).Votes(raft.ID(n))
	}
	p.processes[n] = process
	return process
}

// watchReadiness polls all servers until [run.checkAllReady].
func (r *run) watchReadiness() {
	p := r.fleet.probes
	r.world.Observe(sim.KindsOf(sim.Sent, sim.Shown), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case wire.NodeStatus:
			if e.To == (actors.Ref{}) && m.Request == p.round {
				p.processes[e.Node].status = m
			}
		case MapChange:
			p.noteTolerance(m.After)
			p.noteRelieved(m.After)
		}
	})
	r.world.After(probeRound, p.poll)
}

// noteTolerance records which groups must tolerate the failure of a node. A group is exempt during its repair if an
// older release has dropped the dead owner first, because those releases have no other way to repair a group.
func (p *probes) noteTolerance(m ring.Map) {
	active := slices.DeleteFunc(slices.Clone(m.Members), func(o ring.Member) bool { return o.State != ring.Active })
	for g := range m.Groups() {
		wanted := m.Replicas
		if g == ring.Directory {
			wanted = len(active)
		}
		move, moves := m.Move(g)
		if moves && m.Level < store.LargeLevel && (p.run.strikes[plan.RollBack]+p.run.strikes[plan.Trial] > 0 || p.run.newestLevel() < store.LargeLevel) {
			p.run.excuses(exempt.OldRepair, wanted >= safeFactor && len(move.To) < safeFactor)
			wanted = min(wanted, len(move.To))
		}
		p.tolerant[g] = wanted >= safeFactor && (p.tolerant[g] || (!moves && len(m.OwnersOf(g)) >= safeFactor))
	}
}

// noteRelieved records the active successors of active members. A member returns to that state if it has two successors
// and one of them fails.
func (p *probes) noteRelieved(m ring.Map) {
	for _, successor := range m.Members {
		if old, is := m.Member(successor.Replaces); is && old.State == ring.Active && successor.State == ring.Active {
			p.relieved[successor.ID] = true
		}
	}
}

// poll ends a round and begins the next.
func (p *probes) poll() {
	if p.stopped {
		return
	}
	for _, n := range p.run.servers {
		if process := p.processes[n]; process != nil {
			p.decide(n, process)
		}
	}
	unsafe := p.findUnsafe()
	if unsafe != "" && unsafe == p.unsafe {
		p.run.fail(check.ReadyMeansSafe, unsafe)
		p.stopped = true
	}
	p.unsafe = unsafe
	p.round++
	for _, n := range p.run.servers {
		if process := p.processes[n]; process != nil && p.run.world.Up(n) {
			process.status = (wire.NodeStatus{})
			if !p.run.world.Paused(n) && n != p.run.monitor.hidden {
				p.run.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{ID: p.round})
			}
		}
	}
	p.run.world.After(probeRound, p.poll)
}

// decide determines whether a server is ready.
func (p *probes) decide(n actors.NodeID, process *probed) {
	if process.status.ID == 0 || !p.run.world.Up(n) {
		process.problems = []string{"the node is not responding"}
		return
	}
	var leaders []wire.NodeStatus
	for _, id := range process.tracker.Observe(process.status) {
		if leader := p.processes[id]; leader != nil && slices.Contains(p.run.servers, id) && p.run.world.Up(id) {
			leaders = append(leaders, leader.status)
		}
	}
	process.problems = p.run.parts.problems(&process.tracker, process.m, process.status, leaders)
	if len(process.problems) == 0 && !process.wasReady {
		process.wasReady = true
		p.run.world.Send(actors.Ref{Node: n, Name: wire.Name}, node.CaughtUp{})
		p.checkCaughtUp(n, process)
	}
	if len(process.problems) == 0 {
		p.checkDirectoryIntact(n, process)
	}
}

// checkDirectoryIntact checks a ready server that has not learned whether the directory group has started. The group
// may start at any moment and rely on the server's replica, so that replica must not be damaged.
func (p *probes) checkDirectoryIntact(n actors.NodeID, process *probed) {
	if m := process.m; !m.Bootstrapped() && len(m.DirectoryOwners) > 1 && process.status.Directory.Raft.Damaged {
		p.run.fail(check.ReadyMeansSafe, fmt.Sprintf("node %v reports ready while its replica of the directory group is damaged", n))
	}
}

// checkCaughtUp checks the replicas of a server that has just become ready. It skips replicas that are being added or
// removed, unless they voted when the process began and still do.
func (p *probes) checkCaughtUp(n actors.NodeID, process *probed) {
	consensus, m := p.run.monitor.consensus, p.run.newestMap()
	for g := range m.Partitions() {
		held := consensus.Replica(groupAt(g), check.Node(n))
		_, moves := process.m.Move(g)
		stays := m.Owns(ring.NodeID(n), g) && process.m.Owns(ring.NodeID(n), g) && !moves
		if move, leaves := m.Move(g); leaves && !slices.Contains(move.To, ring.NodeID(n)) && !consensus.Configuration(groupAt(g)).Has(raft.ID(n)) {
			continue // the group has dropped the replica, which may have been deleted since it reported its status
		}
		votes := process.voted[g] && consensus.Configuration(groupAt(g)).Votes(raft.ID(n))
		mustCatchUp := stays || (moves && votes) // see [exempt.MovingReplica]
		isBehind := len(m.Owners[g]) > 1 && int(held.Last) < process.committed[g]
		if isBehind && mustCatchUp {
			p.run.fail(check.ReadyMeansSafe, fmt.Sprintf("node %v reported ready while its log of %v ended at %d, but %d entries were committed when it started",
				n, groupAt(g), held.Last, process.committed[g]))
		}
	}
}

// ready reports whether the operator sees a server as ready.
func (p *probes) ready(id ring.NodeID) bool {
	process := p.processes[actors.NodeID(id)]
	return process != nil && len(process.problems) == 0 && slices.Contains(p.run.servers, actors.NodeID(id))
}

// findUnsafe describes a group that could not tolerate a node failure although the operator sees all servers as ready.
// An operator considers a member gone once its successor is ready.
func (p *probes) findUnsafe() string {
	m := p.run.newestMap()
	var present []ring.NodeID
	for _, member := range m.Members {
		succeeds := func(o ring.Member) bool {
			return o.Replaces == member.ID && o.State == ring.Active && !p.relieved[o.ID] && p.ready(o.ID)
		}
		switch {
		case member.State == ring.Removing && slices.ContainsFunc(m.Members, succeeds):
		case p.ready(member.ID):
			present = append(present, member.ID)
		default:
			return ""
		}
	}
	for g := range m.Groups() {
		c := p.run.monitor.consensus.Configuration(groupAt(g))
		for _, voters := range [][]raft.ID{c.Voters, c.Outgoing} {
			healthy := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool {
				return !slices.Contains(present, ring.NodeID(id)) || p.run.monitor.consensus.Replica(groupAt(g), id).Damaged
			})
			if p.tolerant[g] && !m.Spare(g) && len(voters) > 0 && 2*(len(healthy)-1) <= len(voters) {
				return fmt.Sprintf("all nodes report ready, but %v cannot tolerate a node failure: of voters %d, only %d are healthy", groupAt(g), voters, healthy)
			}
		}
	}
	return ""
}

// checkAllReady waits until each server of a healed cluster is ready, and ends the polling.
func (r *run) checkAllReady() {
	p, waiting := r.fleet.probes, -1
	allReady := func() bool {
		waiting = slices.IndexFunc(r.servers, func(n actors.NodeID) bool { return !p.ready(ring.NodeID(n)) })
		return waiting < 0 || p.stopped
	}
	if !r.waitHealed(allReady, settleLimit) {
		n := r.servers[waiting]
		r.failf(check.ReadyAtLast, "node %v is still not ready %v after healing: %s", n, settleLimit, strings.Join(p.processes[n].problems, "; "))
	}
	p.stopped = true
}
