package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// startedRun returns a run of a built-in scenario that has been built and started.
func startedRun(t *testing.T, scenario string, seed sim.Seed, change func(*plan.Plan)) *run {
	s, err := library.Find(scenario)
	if err != nil {
		t.Fatal(err)
	}
	p := plan.Draw(s, seed)
	change(&p)
	if p, err = plan.Parse("plan.yaml", p.Encode()); err != nil {
		t.Fatal(err)
	}
	r := newRun(p)
	r.build(nil)
	t.Cleanup(r.world.Close)
	r.start()
	return r
}

func TestFillIsUneven(t *testing.T) {
	r := startedRun(t, "healing-zones", 1, func(p *plan.Plan) { p.Cluster.Fill = 70 })
	r.world.Run(fillTime + 2*time.Second)
	var percents []int
	for _, bytes := range r.loadsOf(r.newestMap().Owners) {
		percents = append(percents, 100*bytes/r.plan.Limits.Memory)
	}
	if most := slices.Max(percents); most < 68 || most > 75 || slices.Min(percents) > 60 {
		t.Errorf("the nodes use these percentages of their memory: %v", percents)
	}
	if i := slices.IndexFunc(r.newestMap().Members, func(m ring.Member) bool { return m.Zone == "" }); i >= 0 {
		t.Errorf("member %d has no zone", i)
	}
}

// The check applies after a long strike too, unless no majority is left. It is not told that the client is cut off.
func TestMinorityCheckFollowsStrikes(t *testing.T) {
	for nodes, wantViolation := range map[int]bool{2: false, 3: true} {
		r := startedRun(t, "filled-volumes", 1, func(p *plan.Plan) {
			p.Cluster, p.Elastic = plan.Cluster{Nodes: nodes, Partitions: 1, Replication: nodes}, plan.Elastic{}
			p.Absent, p.Lasting = nil, plan.Period{}
			p.Strikes = []plan.Strike{{At: time.Second, For: time.Minute, Kind: plan.StickDisk, Target: plan.On(1)}}
		})
		r.world.Run(containLimit)
		r.network.Add("planted", network.Partition{r.clientNodes(), r.servers})
		r.world.Run(2 * containTimeout)
		found := slices.ContainsFunc(r.violations, func(v check.Violation) bool { return v.Check == check.MinorityContained })
		if found != wantViolation {
			t.Errorf("%d nodes: %v", nodes, r.violations)
		}
	}
}

// The node's answers reach the controller too late to count, but its heartbeats still announce the full disk to the leaders.
func TestFullDiskBehindSlowLinksIsLeftBehind(t *testing.T) {
	r := startedRun(t, "filled-volumes", 1, func(p *plan.Plan) {
		p.Cluster = plan.Cluster{Nodes: 3, Partitions: 1, Replication: 3}
		p.Absent, p.Lasting = nil, plan.Period{}
		p.Strikes = []plan.Strike{{At: 10 * time.Second, For: time.Minute, Kind: plan.CrowdDisk, Target: plan.On(3)}}
	})
	r.world.Run(3 * time.Second)
	r.monitor.protocol.FaultInjected()
	r.network.Add("slow answers", network.Only{From: []actors.NodeID{3}, Rule: network.Delay{Floor: 3 * time.Second}})
	r.world.Run(20 * time.Second)
	if member, _ := r.newestMap().Member(3); !member.LeftBehind {
		t.Errorf("the node is not left behind: %+v", member)
	}
}

func TestOnlyTheCauseOfPoorLinksWithdraws(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates several minutes")
	}
	type nodes = []actors.NodeID
	type rules = []network.Rule
	loss := network.Loss{Chance: 0.3}
	almostSlow := network.Only{From: nodes{1}, Rule: network.Delay{Floor: 375 * time.Millisecond}}
	for _, c := range []struct {
		name  string
		rules rules
		want  nodes
	}{
		{"outgoing loss", rules{network.Only{From: nodes{1}, Rule: loss}}, nodes{1}},
		{"incoming loss", rules{network.Only{To: nodes{1}, Rule: loss}}, nodes{1}},
		{"two lossy links", rules{network.Only{From: nodes{1}, To: nodes{4, 5}, Rule: loss}}, nodes{1}},
		{"one lossy link", rules{network.Only{From: nodes{2}, To: nodes{3}, Rule: loss}}, nodes{3}},
		{"a lossy node and a lossy link", rules{
			network.Only{From: nodes{1}, Rule: loss}, network.Only{From: nodes{2}, To: nodes{3}, Rule: loss},
		}, nodes{1, 3}},
		{"slow links", rules{network.Only{From: nodes{1}, Rule: network.Delay{Floor: 450 * time.Millisecond}}}, nodes{1}},
		{"another continent", rules{network.Only{From: nodes{1}, Rule: network.Delay{Floor: 300 * time.Millisecond}}}, nil},
		{"almost too slow", rules{almostSlow}, nil},
		{"a lossy link of an almost slow node", rules{almostSlow, network.Only{From: nodes{1}, To: nodes{4}, Rule: loss}}, nodes{1}},
		{"a lossy node beside an almost slow node", rules{almostSlow, network.Only{From: nodes{4}, Rule: loss}}, nodes{4}},
		{"a little loss", rules{network.Only{From: nodes{1}, Rule: network.Loss{Chance: 0.02}}}, nil},
		{"some loss everywhere", rules{network.Loss{Chance: 0.1}}, nil},
		{"much loss everywhere", rules{loss}, nil},
		{"a cut link", rules{network.Partition{{1}, {2}}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := startedRun(t, "troubled-links", 1, func(p *plan.Plan) {
				p.Cluster, p.Absent = plan.Cluster{Nodes: 5, Partitions: 5, Replication: 3}, nil
			})
			var withdrawn nodes
			r.world.Observe(sim.KindsOf(sim.Marked), func(e *sim.Event) {
				if e.Text == "node/withdrawn" {
					withdrawn = append(withdrawn, e.Node)
				}
			})
			leads := func(n actors.NodeID) bool {
				return slices.ContainsFunc(slices.Collect(r.groups()), func(p int) bool { return actors.NodeID(r.leaderOf(p)) == n })
			}
			r.world.Run(3 * time.Second)
			r.monitor.protocol.FaultInjected()
			var lifts []func()
			for _, rule := range c.rules {
				lifts = append(lifts, r.network.Add(c.name, rule))
			}
			r.world.Run(15 * time.Second)
			slices.Sort(withdrawn)
			if !slices.Equal(withdrawn, c.want) || slices.ContainsFunc(c.want, leads) {
				t.Fatalf("nodes %v have withdrawn, want %v; the leaders are %v", withdrawn, c.want, r.monitor.leaders)
			}
			for _, lift := range lifts {
				lift()
			}
			if len(c.want) > 0 && !r.eventually(healLimit, func() bool { return leads(c.want[0]) }) {
				t.Error("the node leads nothing after its links have recovered")
			}
		})
	}
}

func TestStallsCauseNoWithdrawal(t *testing.T) {
	r := startedRun(t, "troubled-links", 1, func(p *plan.Plan) {
		p.Cluster, p.Absent = plan.Cluster{Nodes: 3, Partitions: 1, Replication: 3}, nil
	})
	r.world.Run(2 * time.Second)
	for range 20 {
		r.world.Pause(1)
		r.world.Run(300 * time.Millisecond)
		r.world.Resume(1)
		r.world.Run(200 * time.Millisecond)
	}
	if r.world.Marks()["node/withdrawn"] > 0 {
		t.Error("a node has withdrawn although all links work")
	}
}
