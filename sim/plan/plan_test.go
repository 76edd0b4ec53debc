package plan_test

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func everything(t *testing.T) plan.Scenario {
	t.Helper()
	s, err := library.Find("everything")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestEncodeParse(t *testing.T) {
	s := everything(t)
	for seed := range sim.Seed(50) {
		p := plan.Draw(s, seed)
		p.Work.Only = []plan.Selection{{Client: 1, Operations: []plan.Range{{Min: 3, Max: 3}, {Min: 5, Max: 9}}}}
		got, err := plan.Parse("plan.yaml", p.Encode())
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, p.Encode())
		}
		if !reflect.DeepEqual(normal(got), normal(p)) {
			t.Fatalf("seed %d:\n%s\nwas read as\n%s", seed, p.Encode(), got.Encode())
		}
	}
}

// normal makes empty and nil lists compare as equal.
func normal(p plan.Plan) plan.Plan {
	if len(p.Clocks) == 0 {
		p.Clocks = nil
	}
	if len(p.SlowLinks) == 0 {
		p.SlowLinks = nil
	}
	if len(p.Machines) == 0 {
		p.Machines = nil
	}
	if len(p.Absent) == 0 {
		p.Absent = nil
	}
	if len(p.Strikes) == 0 {
		p.Strikes = nil
	}
	for i := range p.Strikes {
		if len(p.Strikes[i].Learners) == 0 {
			p.Strikes[i].Learners = nil
		}
	}
	return p
}

// Appending a fault to a scenario does not change the strikes of the other faults.
func TestFaultsAreIndependent(t *testing.T) {
	s := everything(t)
	shorter := s
	shorter.Faults = s.Faults[:len(s.Faults)-1]
	last := s.Faults[len(s.Faults)-1].Kind
	for seed := range sim.Seed(100) {
		var kept []plan.Strike
		for _, strike := range plan.Draw(s, seed).Strikes {
			if strike.Kind != last {
				kept = append(kept, strike)
			}
		}
		if got := plan.Draw(shorter, seed).Strikes; !reflect.DeepEqual(got, kept) {
			t.Fatalf("seed %d: %d strikes without %s, %d with it", seed, len(got), last, len(kept))
		}
	}
}

func TestBadPlans(t *testing.T) {
	good := string(plan.Plan{
		Format: plan.Format, Scenario: "calm", Seed: 7, Duration: time.Second,
		Cluster: plan.Cluster{Nodes: 3, Partitions: 1, Replication: 3},
		Work:    plan.Work{Clients: 1, Keys: 1, Pause: time.Millisecond},
		Network: plan.Network{Latency: time.Millisecond}, Disk: plan.Disk{Sync: time.Millisecond},
		Strikes: []plan.Strike{
			{At: 1, For: 1, Kind: plan.CutLink, Target: plan.LeaderOf(0), To: 2},
			{At: 2, For: 1, Kind: plan.Split, Target: plan.On(1), Sides: [][]int{{1}, {2, 3}}},
			{At: 3, For: 1, Kind: plan.CutPair, Target: plan.On(1), To: 3},
			{At: 4, For: 1, Kind: plan.Swizzle, Target: plan.On(1), Sides: [][]int{{1, 2, 3}, {2, 3, 1}}},
			{At: 5, For: 1, Kind: plan.CrashClient, Target: plan.OnClient(1)},
			{At: 6, For: 1, Kind: plan.DriftClock, Target: plan.On(2), Drift: 100},
		},
	}.Encode())
	if _, err := plan.Parse("good.yaml", []byte(good)); err != nil {
		t.Fatalf("%v\n%s", err, good)
	}
	for _, c := range []struct{ old, new, want string }{
		{"plan: 1", "plan: 2", "bad.yaml:1: plan must be 1"},
		{"plan: 1\n", "", "bad.yaml:1: plan is missing: it must be 1"},
		{"at: 1ns", "at: 3", `bad.yaml:15: faults[0].at must be a duration such as 500ms or 1m30s, not "3"`},
		{"nodes: 3", "nodes: 3.5", `cluster.nodes must be a whole number such as 10, not "3.5"`},
		{"nodes: 3", "nodes: [3]", "cluster.nodes must be a single value, not a list"},
		{"nodes: 3", "nodes: 99999999999999999999", "cluster.nodes must be a whole number"},
		{"reads: 0.0", "reads: .nan", `workload.reads must be a number such as 0.5, not ".nan"`},
		{"reads: 0.0", "reads: 1e999", "workload.reads must be a number"},
		{"leases: false", "leases: yes", `cluster.leases must be true or false, not "yes"`},
		{"reads: 0.0", "reads: 0.0, only: [{client: 2, lane: 0, operations: [1]}]", "bad.yaml:6: workload.only[0].client must be a client in the range 1..1, not 2"},
		{"reads: 0.0", "reads: 0.0, only: [{client: 1, lane: 2, operations: [1]}]", "workload.only[0].lane must be in the range 0..1"},
		{"reads: 0.0", "reads: 0.0, only: [{client: 1, lane: 0, operations: [-1..3]}]", "workload.only[0].operations[0] must be positive numbers, or 0 for none, not -1..3"},
		{"clocks: []", "clocks: 3", `clocks must be a list, such as [] or lines that begin with a dash, not "3"`},
		{"clocks: []", "clocks: &a []", "clocks must be a list, such as [] or lines that begin with a dash, not &: anchors"},
		{"disk: {", "disk: [{", "bad.yaml:9: ',' or ']' must be specified"},
		{"sizes: {}", "sizes: {mailboxes: 1}", `bad.yaml:12: sizes.mailboxes is unknown; did you mean "mailbox"?`},
		{"sizes: {}", "sizes: 7", `sizes must be a mapping, with a colon after each field name, not "7"`},
		{"seed: 7", "seed: -1", "seed must be a non-negative whole number"},
		{"seed: 7", "seed: 7\nseed: 8", "bad.yaml:4:"},
		{", target: leader of 0", "", "bad.yaml:15: faults[0].target is missing"},
		{"kind: cut-link", "kind: cut-lnik", `; did you mean "cut-link"?`},
		{"clocks: []", "---\nclocks: []", "bad.yaml:10: a second YAML document starts here"},
		{"nodes: 3", "nodes: 0", "bad.yaml:5: cluster.nodes must be in the range 1..128"},
		{"replication: 3", "replication: 4", "bad.yaml:5: cluster.replication must be in the range 1..3"},
		{"target: leader of 0", "target: leader of 1", "faults[0].target must be a partition in the range"},
		{"target: leader of 0", "target: 4", "faults[0] must be a node in the range 1..3, not 4"},
		{"target: leader of 0", "target: none", `"none" is not a valid target`},
		{"to: 2", "to: 9", "must be a node in the range"},
		{", to: 2", "", "faults[0].to is missing"},
		{"cut-link", "meteor", `faults[0].kind "meteor" is not a fault kind; valid names are crash,`},
		{"at: 2ns", "at: 0ns", "faults[1].at must not be earlier than"},
		{"duration: 1s", "duration: 3ns", "bad.yaml:18: faults[3].at is 4ns, but the run ends after 3ns; remove"},
		{"seed: 7\n", "", "bad.yaml:1: seed is missing"},
		{"clocks: []", "clocks: [{node: 4}]", "bad.yaml:9: clocks[0].node"},
		{"to: 3", "to: 4", "must be a node in the range"},
		{", to: 3", "", "faults[2].to is missing"},
		{"[2, 3, 1]", "[2, 3]", "faults[3].sides must be two orderings of the same nodes"},
		{"[2, 3, 1]", "[2, 3, 3]", "faults[3].sides must be two orderings of the same nodes"},
		{"client 1", "client 2", "faults[4].target must be a client in the range 1..1, not 2"},
		{"client 1", "client one", `"client one" is not a valid target`},
		{"client 1", "1", "faults[4].target must be a client"},
		{"target: 1, sides", "target: client 1, sides", "faults[1].target must be a client, such as"},
		{"drift: 100", "drift: 600000", "faults[5].drift must be within"},
		{"pairs: []", "pairs: [{a: 1, b: 4}]", "pairs[0].b must be a node in the range"},
		{"pairs: []", "pairs: [{a: 1, b: 2, wait: 2h}]", "pairs[0].wait must be between"},
		{"machines: []", "machines: [{node: 4}]", "machines[0].node must be a node in the range"},
		{"machines: []", "machines: [{node: 1}]", "machines[0].cost is missing: it must be greater than 0"},
		{"absent: []", "absent: [{node: 4, how: down}]", "absent[0].node must be a node in the range"},
		{"absent: []", "absent: [{node: 1, how: asleep}]", `absent[0].how "asleep" is not one of`},
		{"absent: []", "absent: [{node: 1, how: deaf}, {node: 1, how: mute}]", "absent[1].node 1 is already listed as absent"},
		{"sizes: {}", "sizes: {mailbox: -1}", "sizes.mailbox must be in the range"},
		{"sizes: {}", "sizes: {session: 600001}", "sizes.session must be in the range 0..600000"},
		{"tail: 0.0", "tail: 0.0, late: -1s", "network.late must be between"},
		{"seed: 7", "seeds: 7", "bad.yaml"},
		{"seed: 7", "seed: seven", "bad.yaml"},
	} {
		text := strings.Replace(good, c.old, c.new, 1)
		if text == good {
			t.Errorf("nothing to replace: %q in\n%s", c.old, good)
		}
		if _, err := plan.Parse("bad.yaml", []byte(text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %q: %v, want it to say %q", c.new, err, c.want)
		}
	}
}

// A majority of the servers is never absent.
func TestAbsences(t *testing.T) {
	s := everything(t)
	s.Absent = 0.5
	absent, ways := 0, map[plan.AbsenceKind]bool{}
	for seed := range sim.Seed(400) {
		p := plan.Draw(s, seed)
		if 2*len(p.Absent) >= p.Cluster.Nodes {
			t.Fatalf("seed %d: of %d servers stay away %v", seed, p.Cluster.Nodes, p.Absent)
		}
		for _, a := range p.Absent {
			ways[a.Kind] = true
		}
		if len(p.Absent) > 0 {
			absent++
		}
	}
	if absent < 100 || absent > 200 || len(ways) != 9 {
		t.Errorf("in %d of 400 plans a server stays away, in the manners %v", absent, ways)
	}
}

// Clocks drift beyond the bound that servers assume only in plans that do not rely on that bound.
func TestClockDrift(t *testing.T) {
	s := everything(t)
	bound, beyond := int(s.Clock.Drift*1e6), 0
	for seed := range sim.Seed(500) {
		p := plan.Draw(s, seed)
		rates := []int{}
		for _, c := range p.Clocks {
			rates = append(rates, c.Drift)
		}
		for _, f := range p.Strikes {
			rates = append(rates, f.Drift)
		}
		for _, r := range rates {
			if max(r, -r) > bound {
				beyond++
				if p.Cluster.Leases {
					t.Fatalf("seed %d: a clock is off by %d millionths, and leaders have leases", seed, r)
				}
			}
		}
	}
	if beyond == 0 {
		t.Error("no clock is ever beyond the bound")
	}
}

// A swarm has runs with each condition and runs without it.
func TestSwarm(t *testing.T) {
	s := everything(t)
	on, plans := map[string]int{}, 200
	for seed := range sim.Seed(plans) {
		p := plan.Draw(s, seed)
		for name, is := range map[string]bool{ // any order: the result is a count or a sum
			"loss": p.Network.Loss > 0, "late": p.Network.Late > 0, "pairs": len(p.SlowLinks) > 0,
			"machines": len(p.Machines) > 0, "bandwidth": p.Limits.Bandwidth > 0, "run": p.Limits.Run > 0,
			"mailbox": p.Limits.Mailbox > 0, "clocks": len(p.Clocks) > 0,
			"together": p.Work.Together > 0, "ahead": p.Work.Ahead > 0, "cancel": p.Work.Cancel > 0,
		} {
			if is {
				on[name]++
			} else {
				on[name] += 0
			}
		}
	}
	for name, n := range on { // any order: the iterations are independent
		if n < plans/10 || n > plans*9/10 {
			t.Errorf("%d of %d plans have %s", n, plans, name)
		}
	}
}

// No strike lasts less than half of the mean duration of its fault.
func TestFaultsLast(t *testing.T) {
	s := everything(t)
	least := map[plan.FaultKind]time.Duration{}
	for _, f := range s.Faults {
		if half := f.For / 2; least[f.Kind] == 0 || half < least[f.Kind] {
			least[f.Kind] = half
		}
	}
	for seed := range sim.Seed(50) {
		for _, f := range plan.Draw(s, seed).Strikes {
			if f.For < least[f.Kind] {
				t.Errorf("seed %d: %s at %v for %v, want %v at least", seed, f.Kind, f.At, f.For, least[f.Kind])
			}
		}
	}
}

// Servers that may send only one entry at a time are close enough to each other to catch up in reasonable time.
func TestLatencyWithSmallWindows(t *testing.T) {
	s := everything(t)
	seen := map[bool]int{}
	for seed := range sim.Seed(200) {
		p := plan.Draw(s, seed)
		for _, pair := range p.SlowLinks {
			small := p.Limits.Inflight*max(p.Limits.Batch, 125) < 1000 || p.Limits.Flight < 1000
			want := s.Hardware.Far
			seen[small]++
			if small {
				want /= 8
			}
			if pair.Wait != want {
				t.Errorf("seed %d: %+v, with %d messages and %d bytes on their way", seed, pair, p.Limits.Inflight, p.Limits.Flight)
			}
		}
	}
	if seen[true] == 0 || seen[false] == 0 {
		t.Errorf("small windows: %v", seen)
	}
}

// Tiny sizes are drawn as often as large sizes.
func TestSizesAreLogUniform(t *testing.T) {
	if testing.Short() {
		t.Skip("short: draws many plans")
	}
	s, plans := everything(t), 1000
	s.Swarm = false
	for name, c := range map[string]struct { // any order: the iterations are independent
		size     func(plan.Limits) int
		low, top int
	}{
		"snapshot": {func(l plan.Limits) int { return l.Snapshot }, 100, 100_000},
		"batch":    {func(l plan.Limits) int { return l.Batch }, 1, 100_000},
		"trailing": {func(l plan.Limits) int { return l.Trailing }, 1, 20_000},
		"flight":   {func(l plan.Limits) int { return l.Flight }, 100, 1_000_000},
		"mailbox":  {func(l plan.Limits) int { return l.Mailbox }, 2, 2000},
	} {
		orders := math.Log10(float64(c.top) / float64(c.low))
		drawn := make([]int, int(math.Ceil(orders)))
		for seed := range sim.Seed(plans) {
			size := c.size(plan.Draw(s, seed).Limits)
			if size < c.low || size > c.top {
				t.Fatalf("seed %d: %s is %d", seed, name, size)
			}
			drawn[min(int(math.Log10(float64(size)/float64(c.low))), len(drawn)-1)]++
		}
		for order, n := range drawn[:int(orders)] {
			if share := float64(n) * orders / float64(plans); share < 0.6 || share > 1.5 {
				t.Errorf("%s: %d of %d plans are in order %d of %v, by the drawing %v", name, n, plans, order, orders, drawn)
			}
		}
	}
}

func TestIsPlan(t *testing.T) {
	if !plan.IsPlan([]byte("plan: 1\n")) || plan.IsPlan([]byte("name: calm\n")) || plan.IsPlan([]byte("{")) {
		t.Error("a plan was taken for a scenario, or the other way round")
	}
}

// The YAML library panics on a malformed tag in front of a number.
const unreadable = "clocks: !0\n0"

func TestUnreadable(t *testing.T) {
	if _, err := plan.Parse("f", []byte(unreadable)); err == nil || !strings.HasPrefix(err.Error(), "f:1: clocks must be a list") {
		t.Error(err)
	}
	for text, want := range map[string]string{
		"":                   "f: the file is empty",
		"# only words\n":     "f: the file is empty",
		"plan: 1\x00":        "f:1: the file is not a text file",
		"\xff\xfe":           "f: the file is empty",
		"hello\n":            `f:1: the file must be a mapping`,
		"plan: 1\n\tseed: 2": "f:2: this line begins with a tab; indent with spaces",
	} {
		if _, err := plan.Parse("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if plan.IsPlan([]byte(unreadable)) {
		t.Error("it was taken for a plan")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(unreadable))
	f.Add([]byte("plan: 1\n"))
	f.Add(plan.Draw(library.All()[0], 1).Encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		if p, err := plan.Parse("f", text); err == nil {
			if _, err := plan.Parse("g", p.Encode()); err != nil {
				t.Errorf("%v\n%s", err, p.Encode())
			}
		}
	})
}
