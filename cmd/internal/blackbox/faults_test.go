package blackbox

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

const s = time.Second

func nameOf(node int) string { return fmt.Sprint(node) }

// samplesOf returns a sample for each second of a minute. In each, nodes 1 to 3 are the voters among four healthy servers until
// change has edited it.
func samplesOf(change func(*cluster.Sample)) (all []cluster.Sample) {
	for at := time.Duration(0); at < time.Minute; at += s {
		one := cluster.Sample{At: at, Voters: [][]int{{1, 2, 3}}, Master: 1, Servers: []cluster.ServerSample{{Node: 1}, {Node: 2}, {Node: 3}, {Node: 4}}}
		change(&one)
		all = append(all, one)
	}
	return all
}

func TestExemptionsEndWithTheirCauses(t *testing.T) {
	strike := func(kind plan.FaultKind) func(*plan.Plan) {
		return func(p *plan.Plan) {
			p.Strikes = append(p.Strikes, plan.Strike{Kind: kind, At: 5 * s, For: 2 * s, Struck: 1, To: 3})
		}
	}
	for _, test := range []struct {
		name   string
		edit   func(*plan.Plan)
		change func(*cluster.Sample)
		// until is when node 2, which is always down, stops leaving the cluster without a healthy majority.
		until time.Duration
	}{
		{"a join", strike(plan.Join), func(*cluster.Sample) {}, 0},
		{"a jump of a clock", strike(plan.JumpClock), func(*cluster.Sample) {}, 0},
		{"a one-way fault of a static cluster", strike(plan.CutLink), func(*cluster.Sample) {}, 7 * s},
		{"a damaged disk", strike(plan.Corrupt), func(one *cluster.Sample) { one.Servers[0].Damaged = one.At >= 5*s && one.At < 12*s }, 12 * s},
		{"a lost voter", strike(plan.LoseNode), func(one *cluster.Sample) {
			one.Servers[0].Absent = one.At >= 5*s
			if one.At >= 20*s {
				one.Voters = [][]int{{2, 3, 4}}
			}
		}, 20 * s},
		{"a pending change of voters", strike(plan.ChangeMembers), func(one *cluster.Sample) {
			if one.At >= 5*s && one.At < 9*s {
				one.Voters = append(one.Voters, []int{2, 4})
			}
		}, 9 * s},
		{"lost packets", func(p *plan.Plan) { p.Network.Loss = 0.05 }, func(*cluster.Sample) {}, 30 * s},
		{"small limits", func(p *plan.Plan) { p.Limits.Batch = 100 }, func(*cluster.Sample) {}, 0},
		{"a slow machine that is no voter", func(p *plan.Plan) { p.Machines = []plan.Machine{{Node: 4, Cost: s}} }, func(*cluster.Sample) {}, 0},
	} {
		p := plan.Plan{Duration: 30 * s, Strikes: []plan.Strike{{Kind: plan.Crash, For: time.Hour, Struck: 2}}}
		p.Cluster.Nodes = 4
		test.edit(&p)
		faults, until := FaultsOf(p, samplesOf(test.change), nameOf), time.Duration(0)
		for at := time.Duration(0); at < time.Minute; at += s {
			if !faults.LeaveMajority(at) {
				until = at + s
			}
		}
		if until != test.until {
			t.Errorf("%s: the majority is missing until %v, want %v", test.name, until, test.until)
		}
	}
}

func TestFaultsDelayTheFormationOfACluster(t *testing.T) {
	p := plan.Plan{Elastic: plan.Elastic{Start: plan.FromInit}, Strikes: []plan.Strike{{Kind: plan.Pause, At: s, For: 2 * s, Struck: 1}}}
	if faults := FaultsOf(p, samplesOf(func(*cluster.Sample) {}), nameOf); faults.LeaveMajority(5*s) || !faults.LeaveMajority(7*s) {
		t.Errorf("the guarantee does not begin three seconds after the pause: %v", faults.List)
	}
}

func TestNodeIsDownWhileItJoinsAndLeaves(t *testing.T) {
	faults := FaultsOf(plan.Plan{}, samplesOf(func(one *cluster.Sample) {
		if one.At >= 10*s && one.At < 40*s {
			one.Servers = append(one.Servers, cluster.ServerSample{Node: 5, Absent: one.At < 12*s})
		}
	}), nameOf)
	var got []driver.Period
	for _, f := range faults.Of("5", driver.Period{To: driver.Endless}) {
		got = append(got, f.Period)
	}
	if want := []driver.Period{{From: 9 * s, To: 12 * s}, {From: 39 * s, To: 40 * s}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOnlyOrderedSwitchesAreHandovers(t *testing.T) {
	first := []driver.Handover{{Period: driver.Period{From: 9 * s, To: 12 * s}, Former: "1"}}
	for _, test := range []struct {
		name     string
		strike   plan.Strike
		unwanted int
		want     []driver.Handover
	}{
		{"a request for the new master", plan.Strike{Kind: plan.Lead, At: 5 * s, Struck: 2}, 0, first},
		{"a request for another master", plan.Strike{Kind: plan.Lead, At: 5 * s, Struck: 4}, 0, nil},
		{"the master is drained", plan.Strike{Kind: plan.Drain, At: 5 * s, Struck: 1}, 1, first},
		{"another node is drained", plan.Strike{Kind: plan.Drain, At: 5 * s, Struck: 4}, 4, nil},
	} {
		// The role goes from node 1 to node 2, to node 3, and to node 2 again.
		faults := FaultsOf(plan.Plan{Strikes: []plan.Strike{test.strike}}, samplesOf(func(one *cluster.Sample) {
			one.Master = []int{1, 2, 3, 2, 2, 2}[one.At/(10*s)]
			if one.At == 10*s || one.At == 11*s {
				one.Outgoing = 1
			}
			if test.unwanted != 0 {
				one.Servers[test.unwanted-1].Unwanted = true
			}
		}), nameOf)
		if !slices.Equal(faults.Handovers, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, faults.Handovers, test.want)
		}
	}
}

func TestClockErrorBeginsAndEnds(t *testing.T) {
	faults := FaultsOf(plan.Plan{}, samplesOf(func(one *cluster.Sample) {
		if one.At >= 10*s && one.At < 20*s {
			one.Servers[0].ClockError, one.Servers[1].ClockError = 3*s, -s
		}
	}), nameOf)
	for at, want := range map[time.Duration]time.Duration{5 * s: 0, 15 * s: 4 * s, 80 * s: 4 * s, 90 * s: 0} {
		if got := faults.ClockError(driver.Period{From: at, To: at}); got != want {
			t.Errorf("at %v, got %v, want %v", at, got, want)
		}
	}
}
