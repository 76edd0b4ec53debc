package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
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
			failed := slices.ContainsFunc(r.violations, func(v check.Violation) bool { return v.Check == c.fails })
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
