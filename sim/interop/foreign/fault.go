package foreign

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

const (
	// slowFactor is how much slower a slow disk is.
	slowFactor = 20
	// aimedEffects bounds how many more effects a node has after a crash is requested. The number is random, so that a
	// crash can fall between a write and its sync, or between saving a vote and sending it.
	aimedEffects = 40
	// noCrash is a crash countdown so large that it never fires.
	noCrash = 1 << 60
)

// schedule injects a kind of fault repeatedly until [Plan.FaultsEnd].
func (r *run) schedule(f Fault, s *sim.Stream) {
	r.world.After(s.Exp(f.Every), func() {
		if r.world.Now() >= r.plan.FaultsEnd {
			return
		}
		if n := r.running(r.chooseTarget(s)); n != 0 {
			r.report.Faults[f.Kind]++
			r.later(s.Exp(f.For), r.startFault(f.Kind, n, s))
		}
		r.schedule(f, s)
	})
}

// later lifts a fault after d, or earlier when everything is healed.
func (r *run) later(d time.Duration, lift func()) {
	lifted := false
	once := func() {
		if !lifted {
			lifted = true
			lift()
		}
	}
	r.repairs = append(r.repairs, once)
	r.world.After(d, once)
}

// chooseTarget picks the server that a fault hits. Half of the time, that is the last known leader.
func (r *run) chooseTarget(s *sim.Stream) actors.NodeID {
	any := r.servers[s.IntN(len(r.servers))]
	if s.Chance(0.5) && r.leader != 0 {
		return r.leader
	}
	return any
}

// running returns n, or the next server that is up and not paused, or zero.
func (r *run) running(n actors.NodeID) actors.NodeID {
	first := slices.Index(r.servers, n)
	for i := range r.servers {
		n := r.servers[(first+i)%len(r.servers)]
		if r.world.Up(n) && !r.world.Paused(n) {
			return n
		}
	}
	return 0
}

// startFault injects a fault into n, and returns the function that lifts it.
func (r *run) startFault(kind FaultKind, n actors.NodeID, s *sim.Stream) (lift func()) {
	me := []actors.NodeID{n}
	others := slices.DeleteFunc(slices.Clone(r.servers), func(o actors.NodeID) bool { return o == n })
	switch kind {
	case Crash:
		r.world.CrashAfter(n, s.IntN(aimedEffects))
		return func() {
			r.world.CrashAfter(n, noCrash)
			r.world.Restart(n)
		}
	case Pause:
		r.world.Pause(n)
		return func() { r.world.Resume(n) }
	case Isolate:
		return r.network.Add(string(kind), network.Partition{me, others})
	case Split:
		return r.network.Add(string(kind), r.sides(s))
	case Cut:
		to := others[s.IntN(len(others))]
		return r.network.Add(string(kind), network.Cut{From: me, To: []actors.NodeID{to}})
	case Clog:
		return r.network.Add(string(kind), network.Clog{From: others, To: me, Until: r.world.Now() + s.Exp(200*time.Millisecond)})
	case SlowDisk:
		return r.disks[n].Slow(slowFactor)
	case Transfer:
		to := others[s.IntN(len(others))]
		r.world.Send(refOf(raft.ID(n)), transfer{raft.ID(to)})
		return func() {}
	}
	panic("no fault of kind " + string(kind))
}

// sides draws a split of the servers.
func (r *run) sides(s *sim.Stream) network.Partition {
	sides := network.Partition{nil, nil}
	for _, n := range r.servers {
		side := s.IntN(2)
		sides[side] = append(sides[side], n)
	}
	return sides
}

// changeMembers changes the group's members repeatedly until [Plan.FaultsEnd]. It removes a voter if their number is
// odd, and adds one if it is even.
//
// In a mixed group, some replicas use a configuration when it is appended, and others when it is applied. That is safe
// only if consecutive configurations differ by one voter, and no member is more than one configuration behind. Each
// change therefore waits until all members have applied the previous change.
func (r *run) changeMembers(s *sim.Stream) {
	r.world.After(s.Exp(r.plan.ChangeEvery), func() {
		if r.world.Now() >= r.plan.FaultsEnd {
			return
		}
		if c := r.consensus.Configuration(theGroup); r.leader != 0 && r.allKnow(c) {
			r.world.Send(refOf(raft.ID(r.leader)), change{c, r.nextVoters(c, s)})
		}
		r.changeMembers(s)
	})
}

// allKnow reports whether every member has applied the last change.
func (r *run) allKnow(c raft.Configuration) bool {
	return !slices.ContainsFunc(c.Voters, func(id raft.ID) bool { return r.configured[id] < r.changed })
}

// nextVoters returns the next set of voters. If a change is in progress, that is its goal.
func (r *run) nextVoters(c raft.Configuration, s *sim.Stream) []raft.ID {
	if len(c.Target) > 0 {
		return c.Target
	}
	voters := slices.Clone(c.Voters)
	if len(voters)%2 == 1 {
		i := s.IntN(len(voters))
		return slices.Delete(voters, i, i+1)
	}
	var others []raft.ID
	for _, n := range r.servers {
		if id := raft.ID(n); !slices.Contains(voters, id) {
			others = append(others, id)
		}
	}
	voters = append(voters, others[s.IntN(len(others))])
	slices.Sort(voters)
	return voters
}
