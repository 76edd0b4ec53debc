package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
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

func TestElectionsVoidOnlyExpectations(t *testing.T) {
	for _, isRequired := range []bool{false, true} {
		r := drillRun(time.Millisecond, func(*parts) {})
		r.play([]step{{"an election", func(d *drill) {
			d.term--
			if isRequired {
				d.require(false, check.Linearizability, "planted")
			} else {
				d.expect(false, check.PushesWait, "planted")
			}
		}}})
		counted := slices.Contains(r.judge().Exemptions, exempt.ElectionInDrill.Name)
		if (len(r.violations) > 0) != isRequired || counted == isRequired {
			t.Errorf("required: %v; the violations are %v, and the exemptions %v", isRequired, r.violations, r.exemptions.Names())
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

func TestElectionExcusesOnlyALateInvalidation(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		r := drillRun(time.Millisecond, func(p *parts) {
			p.codec = tamper(func(m actors.Message) actors.Message {
				if b, is := m.(wire.FeedBatch); is && isLost {
					b.Events = nil
					return b
				}
				return m
			})
		})
		r.play([]step{{"an election", func(d *drill) {
			d.term--
			if isLost {
				d.invalidationsAt(d.followers()[0])
				return
			}
			due := r.world.Now() + time.Second
			d.expectWithin(promptly, func() bool { return r.world.Now() >= due }, check.CachesCoherent, "no invalidation came")
		}}})
		if r.hasFailed(check.CachesCoherent) != isLost || slices.Contains(r.exemptions.Names(), exempt.ElectionInDrill.Name) == isLost {
			t.Errorf("lost: %v; the violations are %v, and the exemptions %v", isLost, r.violations, r.exemptions.Names())
		}
	}
}
