package foreign

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
)

const (
	theGroup check.Group = 1
	// client is the node on which all clients run.
	client = actors.ClientBit | 1
	// healLimit is how long the replicas may take to converge after the faults have ended and the clients have stopped.
	healLimit = 20 * time.Second
	// judgeLimit is how much real time the search for a linearization may take.
	judgeLimit = 10 * time.Second
)

// FreshRead is the check that no read index is below the commit index at the time of the read's request. The other
// checks are in package [check].
const FreshRead = "fresh-read"

// A Report is the result of one seed.
type Report struct {
	Plan       Plan
	Verdict    check.Verdict
	Violations []check.Violation
	Hash       uint64 // the hash of the trace
	Terms      int    // terms that had a leader
	Committed  int    // committed entries
	Reads      int    // answered reads
	Writes     int    // answered writes
	Lost       int    // calls without an answer
	Faults     map[FaultKind]int
	Leaders    map[raft.Term]raft.ID
	Changes    int             // membership changes that some replica applied
	Restored   map[raft.ID]int // how often each replica restored another replica's snapshot
	World      sim.Stats
}

// Broke reports whether the run violated a check.
func (r Report) Broke(name string) bool {
	return slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return v.Check == name })
}

// A run is the execution of one plan.
type run struct {
	library    Library
	plan       Plan
	world      *sim.World
	network    *network.Network
	disks      map[actors.NodeID]*disk.Disk
	servers    []actors.NodeID
	leader     actors.NodeID // the last known leader
	consensus  *check.Consensus
	workload   *workload
	durability *durability
	repairs    []func()               // functions that end the faults and conditions
	changed    raft.Index             // the last membership change that any replica has applied
	configured map[raft.ID]raft.Index // the last membership change that each replica has durably applied
	report     Report
}

// Run runs a library under the plan of a seed.
func Run(l Library, seed sim.Seed) Report {
	l.Seed(seed.Stream("library"))
	r := &run{library: l, plan: Draw(seed), disks: map[actors.NodeID]*disk.Disk{},
		configured: map[raft.ID]raft.Index{}}
	if l.AdjustPlan != nil {
		l.AdjustPlan(&r.plan)
	}
	r.report = Report{Plan: r.plan, Faults: map[FaultKind]int{},
		Leaders: map[raft.Term]raft.ID{}, Restored: map[raft.ID]int{}}
	r.build()
	for i, f := range r.plan.Faults {
		r.schedule(f, seed.Stream("strikes", uint64(i)))
	}
	if r.plan.ChangeEvery > 0 {
		r.changeMembers(seed.Stream("members"))
	}
	r.world.Run(r.plan.FaultsEnd)
	r.heal()
	r.world.Run(r.plan.Duration - r.plan.FaultsEnd + callTimeout)
	r.judge()
	return r.report
}

// build creates the world for the plan.
func (r *run) build() {
	p := &r.plan
	r.network = network.New(func(purpose string, keys ...uint64) network.Stream {
		return p.Seed.Stream("network "+purpose, keys...)
	})
	r.world = sim.New(sim.Config{Seed: p.Seed, Network: r.network, Codec: codec{}, NewDisk: r.newDisk})
	r.consensus = check.NewConsensus(r.world.Now, r.violate)
	r.consensus.AppliesBeforeSync = true // other libraries apply a committed entry before it is on their own disk
	r.world.Observe(sim.KindsOf(sim.Sent, sim.Restarted, sim.Panicked, sim.Halted), r.observe)
	var voters []raft.ID
	for i := range p.Nodes {
		if i < p.Voters {
			voters = append(voters, raft.ID(i+1))
		}
		r.servers = append(r.servers, actors.NodeID(i+1))
	}
	r.consensus.AddGroup(theGroup, voters)
	r.durability = newDurability(voters)
	r.addConditions()
	for _, n := range r.servers {
		r.world.AddNode(n, r.boot(raft.ID(n), voters))
	}
	r.addClients()
}

// boot starts a replica.
func (r *run) boot(id raft.ID, voters []raft.ID) sim.Boot {
	p := &r.plan
	config := Config{ID: id, Voters: voters, Election: p.Election, Heartbeat: p.Heartbeat,
		PreVote: p.PreVote, CheckQuorum: p.CheckQuorum, MessageBytes: p.Bytes, Inflight: p.Inflight}
	return func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(nodeName, &node{library: r.library, config: config, captureEvery: p.CaptureEvery, observer: r})
	}
}

func (r *run) addClients() {
	r.workload = &workload{plan: r.plan, now: r.world.Now, keys: make([]rotatingKey, r.plan.Keys)}
	r.world.AddNode(client, func(spawn func(string, actors.Actor) actors.Ref) {
		for i := range r.plan.Clients {
			spawn(fmt.Sprintf("lane/%d", i), &clientActor{
				workload: r.workload, number: uint64(i + 1), process: r.workload.history.NewProcess()})
		}
	})
}

// addConditions adds the network rules that hold throughout the run. The packets of clients are only delayed, because a
// refusal could not be final if a request might arrive twice.
func (r *run) addConditions() {
	w := r.plan.Conditions
	r.network.Add("delay", network.Delay{Floor: w.Latency / 2, Mean: w.Latency / 2, TailChance: w.Tail, Tail: 100 * w.Latency})
	for name, rule := range map[string]network.Rule{ // any order: each rule has its own random streams, and their effects add up
		"loss":      network.Loss{Chance: w.Loss},
		"duplicate": network.Duplicate{Chance: w.Duplicate, Late: w.Late},
		"reorder":   network.Reorder{Chance: w.Reorder, Max: 10 * w.Latency},
	} {
		r.repairs = append(r.repairs, r.network.Add(name, network.Only{From: r.servers, To: r.servers, Rule: rule}))
	}
}

func (r *run) newDisk(n actors.NodeID, after func(time.Duration, func())) sim.Disk {
	r.disks[n] = disk.New(disk.Config{
		After:         after,
		LatencyStream: r.plan.Seed.Stream("disk pace", uint64(n)),
		CrashStream:   r.plan.Seed.Stream("disk fate", uint64(n)),
		Sync:          disk.Latency{Floor: 100 * time.Microsecond, Mean: time.Millisecond, TailChance: 0.01, Tail: 50 * time.Millisecond},
		Open:          disk.Latency{Mean: 5 * time.Millisecond},
		TornChance:    0.5,
		Observer:      diskObserver{r, raft.ID(n)},
	})
	return r.disks[n]
}

// heal ends all faults.
func (r *run) heal() {
	for _, lift := range r.repairs {
		lift()
	}
	for _, n := range r.servers {
		r.world.Restart(n) // a pending crash may have fired in the meantime
	}
}

// judge waits until the replicas have converged, and determines the verdict.
func (r *run) judge() {
	var lagging error
	if !r.world.RunUntil(func() bool {
		lagging = r.consensus.Converged(theGroup)
		return lagging == nil
	}, healLimit) {
		r.violate(check.Violation{Check: check.Convergence, At: r.world.Now(), Text: lagging.Error()})
	}
	judgement := r.workload.history.Check(judgeLimit)
	if judgement.Verdict == check.Violated {
		r.violate(check.Violation{Check: check.Linearizability, At: r.world.Now(),
			Text: fmt.Sprintf("no order of the calls on key %q explains all answers", judgement.Key)})
	}
	t := &r.report
	t.Hash, t.World = r.world.Hash(), r.world.Stats()
	t.Terms, t.Committed = r.consensus.Terms(theGroup), r.consensus.Committed(theGroup)
	t.Reads, t.Writes, t.Lost = r.workload.reads, r.workload.writes, r.workload.lost
	switch {
	case len(t.Violations) > 0:
		t.Verdict = check.Violated
	case judgement.Verdict != check.Pass:
		t.Verdict = judgement.Verdict
	case t.Committed == 0 || t.Reads == 0 || t.Writes == 0:
		t.Verdict = check.Vacuous
	}
}

func (r *run) violate(v check.Violation) {
	if v.Check == check.DurableCommit && r.plan.ChangeEvery > 0 {
		return // see HeldByMembers
	}
	r.report.Violations = append(r.report.Violations, v)
}
