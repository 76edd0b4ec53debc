package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestExemptionsEndWithTheirFaults(t *testing.T) {
	const victim = actors.NodeID(2)
	keepAsking := func(r *run) { // a fetch that outlasts its timeout
		r.monitor.transfers.PieceRequested(1, check.Node(victim), "snapshot")
		r.world.Run(3 * r.settings().Snapshots.FetchTimeout)
		r.monitor.transfers.PieceRequested(1, check.Node(victim), "snapshot")
	}
	grantAtOnce := func(r *run) { // a pre-vote just after a heartbeat
		p, g, n, term := r.monitor.protocol, groupAt(0), check.Node(victim), raft.Term(1000)
		p.MessageReceived(g, raft.Message{Kind: raft.Heartbeat, From: 1, To: n, Term: term, Round: 1})
		p.MessageSent(g, raft.Message{Kind: raft.AcceptHeartbeat, From: n, To: 1, Term: term, Round: 1})
		p.MessageReceived(g, raft.Message{Kind: raft.RequestPreVote, From: 3, To: n, Term: term + 1})
		p.MessageSent(g, raft.Message{Kind: raft.GrantPreVote, From: n, To: 3, Term: term + 1})
	}
	halt := func(r *run) { r.monitor.halted(&sim.Event{Node: victim, Err: errors.New("planted")}) }
	for _, c := range []struct {
		fault     plan.FaultKind
		misbehave func(*run)
		fails     string
		row       *exempt.Row
	}{
		{plan.SlowDisk, grantAtOnce, check.VoteLeasesKept, exempt.SlowNode},
		{plan.StickDisk, grantAtOnce, check.VoteLeasesKept, exempt.SlowNode},
		{plan.SlowNode, grantAtOnce, check.VoteLeasesKept, exempt.SlowNode},
		{plan.DriftClock, grantAtOnce, check.VoteLeasesKept, exempt.SlowNode},
		{plan.SlowDisk, keepAsking, check.SilentSenders, exempt.SlowNode},
		{plan.FailSync, halt, check.Recovery, exempt.HaltOnFaultyDisk},
		{plan.FailAppend, halt, check.Recovery, exempt.HaltOnFaultyDisk},
		{plan.FillDisk, halt, check.Recovery, exempt.HaltOnFaultyDisk},
	} {
		for _, lasts := range []time.Duration{time.Second, time.Hour} {
			r := drillRun(time.Millisecond, func(*parts) {})
			r.world.Run(time.Second)
			r.inject(&plan.Strike{Kind: c.fault, Target: plan.On(int(victim)), For: lasts, Drift: 100_000})
			r.world.Run(3 * time.Second)
			c.misbehave(r)
			failed := r.hasFailed(c.fails)
			counted := slices.Contains(r.exemptions.Names(), c.row.Name)
			if hasEnded := lasts == time.Second; failed != hasEnded || (!hasEnded && !counted) {
				t.Errorf("%s for %v: the violations are %v, and the exemptions %v", c.fault, lasts, r.violations, r.exemptions.Names())
			}
			r.world.Close()
		}
	}
}

func TestOneWrongClockExcusesNoUnknownOutcome(t *testing.T) {
	r := drillRun(time.Millisecond, func(*parts) {})
	r.play([]step{{"wrong clocks", func(d *drill) {
		for i, n := range d.followers()[:2] {
			d.shiftClocks(wrongBy, n)
			if got, want := d.hasWrongMajority(), 2*(i+1) > len(d.followers()); got != want {
				t.Errorf("with %d wrong clocks, the majority is wrong: %v, want %v", i+1, got, want)
			}
		}
	}}})
}

func TestHandoverAndSubscribersAreExcusedOnlyNearAFault(t *testing.T) {
	for _, c := range []struct {
		fault    plan.FaultKind
		after    time.Duration
		handover bool // whether the handover is excused
		loss     bool // whether the loss of a subscriber is
	}{
		{plan.FailFile, 2 * time.Second, true, true},
		{plan.FailFile, 12 * time.Second, false, false},
		{plan.Transfer, 2 * time.Second, true, false},
		{plan.Transfer, 12 * time.Second, false, false},
		{plan.JumpClock, 0, false, false},
		{plan.CrashClient, 0, false, false},
	} {
		r := drillRun(time.Millisecond, func(*parts) {})
		r.plan.Limits.Inflight = 1 // small limits must not prolong the exemptions
		r.watchDisturbances()
		r.world.Run(20 * time.Second)
		target := plan.LeaderOf(0)
		if c.fault.OfClient() {
			target = plan.OnClient(1)
		}
		r.inject(&plan.Strike{Kind: c.fault, Target: target, For: time.Second})
		r.world.Run(time.Second/2 + c.after)
		r.connect(r.servers[0]).Lost(errors.New("planted"))
		r.monitor.protocol.LeadershipHandedOver(r.leaderOf(0), 1)
		if r.hasFailed(check.LeaversHandOver) == c.handover || r.hasFailed(check.SubscribersStay) == c.loss {
			t.Errorf("%v after %s: the violations are %v", c.after, c.fault, r.violations)
		}
		r.world.Close()
	}
}

func (r *run) hasFailed(name string) bool {
	return slices.ContainsFunc(r.violations, func(v check.Violation) bool { return v.Check == name })
}

// A key with a TTL of 20 s is found absent after 5 s.
func TestWrongClocksExcuseOnlyTheirOwnError(t *testing.T) {
	const written, read = 100 * time.Second, 105 * time.Second
	for _, c := range []struct {
		name       string
		at, by     time.Duration // a clock is wrong for a second
		isViolated bool
	}{
		{"a small error between the calls", written + time.Second, 10 * time.Second, true},
		{"an error that explains the expiry", written + time.Second, 25 * time.Second, false},
		{"a clock that was behind at the write", written - time.Second/2, -25 * time.Second, false},
		{"an earlier error", written - 40*time.Second, 25 * time.Second, true},
		{"a large error between the calls", written + time.Second, time.Hour, false},
		{"a large error in the last minute", written - 40*time.Second, time.Hour, false},
		{"a large error long before", 10 * time.Second, time.Hour, true},
		{"a large error afterwards", read + time.Second, time.Hour, true},
	} {
		r := drillRun(time.Millisecond, func(*parts) {})
		r.monitor.polls = append(r.monitor.polls, r.sampleClocks)
		r.world.At(c.at, func() {
			r.inject(&plan.Strike{Kind: plan.JumpClock, Target: plan.On(1), By: c.by, Reverts: true, For: time.Second})
		})
		r.world.Run(read + 5*time.Second)
		p, get := r.history.NewProcess(), store.Op{Kind: store.Get, Key: []byte("a")}
		p.Invoke(written-time.Second, get)
		p.Answer(written-time.Second, store.Result{Code: store.Absent})
		p.Invoke(written, store.Op{Kind: store.PutExpiring, Key: get.Key, TTL: 20_000})
		p.Answer(written, store.Result{Code: store.OK})
		p.Invoke(read, get)
		p.Answer(read, store.Result{Code: store.Absent})
		if got := r.judgement(); (got.Check == check.ExpiryOnTime) != c.isViolated {
			t.Errorf("%s: %v %s", c.name, got.Verdict, got.Check)
		}
		r.world.Close()
	}
}

// These rows apply in no built-in scenario, or hardly ever. Each scenario here shows that its row is needed.
func TestRareExemptionsAreNeeded(t *testing.T) {
	const common = "claim: A row applies.\ncluster: {nodes: 3, partitions: 4, replication: 3}\nnetwork: {latency: 3ms}\ndisk: {sync: 1ms}\n"
	for _, c := range []struct {
		row  *exempt.Row
		text string
	}{
		{exempt.HandoverUnderFault, `duration: 40s
workload: {clients: 1, keys: 8, pause: 1s, reads: 0.3}
faults: [{kind: stick-disk, target: any, every: 4s, for: 8s}, {kind: stop, target: leader, every: 9s, for: 10s}]`},
		{exempt.FlushedDeadline, `duration: 6s
workload: {clients: 2, keys: 3, pause: 30ms, reads: 0.2, types: 0.2, spanning: 0.7, databases: 0.1, notifications: 1}`},
	} {
		scenario, err := plan.ParseScenario(c.row.Name, []byte("name: "+c.row.Name+"\n"+common+c.text))
		if err != nil {
			t.Fatal(err)
		}
		applies := false
		for seed := sim.Seed(1); seed <= 50 && !applies; seed++ {
			applies = slices.Contains(newRun(plan.Draw(scenario, seed)).execute(nil).Exemptions, c.row.Name)
		}
		if !applies {
			t.Errorf("no seed needs %s", c.row.Name)
		}
	}
}

func TestRefusalsNeedARecentShortageInTheirPartition(t *testing.T) {
	p := plan.Draw(leaderCrashes, 1)
	p.Duration, p.Strikes, p.Limits.Memory, p.Limits.Volume = 100*time.Millisecond, nil, 100_000, 1_000_000
	p.Cluster.Nodes, p.Cluster.Partitions, p.Cluster.Replication = 3, 3, 1
	r := newRun(p)
	r.build(nil)
	defer r.world.Close()
	r.heal()
	r.play([]step{{"refusals", func(d *drill) {
		elsewhere := 0
		for slices.Contains(r.holdersOf(elsewhere), d.leader()) {
			elsewhere++
		}
		isRejected := func(partition int, code store.Code) (failed bool) {
			thread := r.newThread(r.clients[0], 0)
			thread.fail = func(string, string) { failed = true }
			thread.checkRefusals(&operation{partitions: []int{partition}, began: r.world.Now()}, &router.Call{Results: []store.Result{{Code: code}}})
			return failed
		}
		fillMemory := func() (end func()) {
			for _, key := range []string{"a", "b"} {
				d.do(store.Op{Kind: store.Put, Key: d.key(key), Value: make([]byte, p.Limits.Memory*6/10)})
			}
			return func() { d.do(store.Op{Kind: store.Clear}) }
		}
		fillDisk := func() (end func()) { return r.disks[d.leader()].Occupy(1000) }
		for code, fill := range map[store.Code]func() func(){store.OutOfMemory: fillMemory, store.DiskFull: fillDisk} { // any order: independent cases
			before := isRejected(d.partition, code)
			end := fill()
			during, beside := isRejected(d.partition, code), isRejected(elsewhere, code)
			end()
			d.sleep(2 * shortageAge)
			if after := isRejected(d.partition, code); !before || during || !beside || !after {
				t.Errorf("%v is rejected before: %v, during: %v, beside: %v and after: %v its shortage", code, before, during, beside, after)
			}
		}
	}}})
}
