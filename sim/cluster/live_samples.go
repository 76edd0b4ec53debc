package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// A Sample has the facts about a live cluster that decide what its clients may expect at one moment.
type Sample struct {
	At time.Duration
	// Voters has each set of servers of which some Raft group needs a majority, also for a change that is not committed yet.
	Voters [][]int
	// Master is the Sentinel master, or zero. Outgoing, unless zero, is its predecessor, which is still draining its clients.
	Master, Outgoing int
	// Servers has the running and stopped servers, and all others that are still members or voters.
	Servers []ServerSample
}

// A ServerSample describes one server in a [Sample].
type ServerSample struct {
	Node int
	// Absent is set for a server that has yet to start, was removed, or has lost its disk.
	Absent bool
	// Damaged is set until the last of its damaged replicas is repaired.
	Damaged bool
	// Loading is set while it waits for a log to open.
	Loading bool
	// Unwanted is set if it is being drained or removed, or if the operator keeps the roles away from it.
	Unwanted bool
	// ClockError is how far its wall clock is ahead. Drift is by how many parts per million its clocks run fast.
	ClockError time.Duration
	Drift      int64
}

// sampleInterval is the time between two samples of an active cluster.
const sampleInterval = 50 * time.Millisecond

// TakeSamples calls keep about every 50 ms, and after each injected fault and each new map. It does not change the run.
func (l *Live) TakeSamples(keep func(Sample)) {
	r, due := l.run, time.Duration(0)
	var opening []actors.NodeID // has a server once for each log that it is opening
	kinds := sim.KindsOf(sim.Sent, sim.SyncDone, sim.Noted, sim.Shown, sim.OpenAsked, sim.OpenDone, sim.Crashed)
	r.world.Observe(kinds, func(e *sim.Event) {
		switch e.Kind {
		case sim.OpenAsked:
			opening = append(opening, e.Node)
		case sim.OpenDone:
			if i := slices.Index(opening, e.Node); i >= 0 {
				opening = slices.Delete(opening, i, i+1)
			}
		case sim.Crashed:
			opening = slices.DeleteFunc(opening, func(n actors.NodeID) bool { return n == e.Node })
		}
		if _, isMap := e.Message.(MapChange); isMap || e.At >= due || e.Kind == sim.Noted {
			due = e.At + sampleInterval
			keep(r.sample(opening))
		}
	})
}

func (r *run) sample(opening []actors.NodeID) Sample {
	m := r.groupMap()
	s := Sample{At: r.world.Now(), Voters: r.voterSets(), Master: int(m.SentinelMaster), Outgoing: int(m.OutgoingMaster)}
	nodes := slices.Concat(s.Voters...)
	for _, n := range r.servers {
		nodes = append(nodes, int(n))
	}
	for _, member := range m.Members {
		nodes = append(nodes, int(member.ID))
	}
	slices.Sort(nodes)
	for _, n := range slices.Compact(nodes) {
		server := r.sampleServer(actors.NodeID(n), m)
		server.Loading = slices.Contains(opening, actors.NodeID(n))
		s.Servers = append(s.Servers, server)
	}
	return s
}

func (r *run) sampleServer(n actors.NodeID, m ring.Map) ServerSample {
	member, isMember := m.Member(ring.NodeID(n))
	s := ServerSample{
		Node: int(n), Absent: !isMember || r.disksHit.wiped[n],
		Unwanted: member.Avoided || member.State == ring.Draining || member.State == ring.Removing,
	}
	if !slices.Contains(r.servers, n) {
		s.Absent = true
		return s
	}
	clock := r.world.Clock(n)
	s.ClockError, s.Drift = clock.Wall().Sub(r.world.Epoch().Add(r.world.Now())), clock.Drift()
	if r.disksHit.damaged[n] {
		for p := range r.groups() {
			c, g := r.monitor.consensus, groupAt(p)
			s.Damaged = s.Damaged || (c.Configuration(g).Has(check.Node(n)) && !c.DiskUntouched(g, check.Node(n)))
		}
	}
	return s
}

// voterSets returns [Sample.Voters].
func (r *run) voterSets() (sets [][]int) {
	add := func(voters []raft.ID) {
		set := make([]int, len(voters))
		for i, id := range voters {
			set[i] = int(id)
		}
		slices.Sort(set)
		if len(set) > 0 && !slices.ContainsFunc(sets, func(other []int) bool { return slices.Equal(other, set) }) {
			sets = append(sets, set)
		}
	}
	for p := range r.groups() {
		for _, n := range r.servers {
			c := r.monitor.consensus.ConfigurationOn(groupAt(p), check.Node(n))
			add(c.Voters)
			add(c.Outgoing)
		}
	}
	return sets
}
