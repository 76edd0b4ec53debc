package plan_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Two conditions that no single scenario combines occur together in some merged plans.
func TestPlansJoinWhatScenariosHaveApart(t *testing.T) {
	s, err := library.Find(library.Combined)
	if err != nil {
		t.Fatal(err)
	}
	s.Joinable = slices.DeleteFunc(s.Joinable, func(o plan.Scenario) bool { return o.Name == "everything" })
	strikes := func(p plan.Plan, kind plan.FaultKind) bool {
		return slices.ContainsFunc(p.Strikes, func(s plan.Strike) bool { return s.Kind == kind })
	}
	// The rarest pair is in about one of 40 plans, and each new scenario changes all draws. In a small sample, that pair
	// can fall below the bound by chance.
	met, seeds := map[string]int{}, 3000
	for seed := range sim.Seed(seeds) {
		p := plan.Draw(s, seed)
		if err := p.Validate(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if n := strings.Count(p.Scenario, ", ") + 1; !strings.HasPrefix(p.Scenario, "combined of ") || n < 2 || n > 3 {
			t.Fatalf("seed %d is of %s", seed, p.Scenario)
		}
		for name, both := range map[string]bool{ // any order: the result is a count or a sum
			"late copies and elections":              p.Network.Late > 0 && strikes(p, plan.Isolate),
			"returning members and compacted logs":   p.Limits.Snapshot > 0 && p.Limits.Snapshot < 1000 && strikes(p, plan.ChangeMembers),
			"hand-overs and held-back answers":       strikes(p, plan.Transfer) && strikes(p, plan.Clog),
			"long tails and journals written slowly": p.Limits.Piece > 0 && p.Limits.Piece < 500 && strikes(p, plan.StickDisk),
		} {
			if both {
				met[name]++
			}
		}
		if strikes(p, plan.ChangeMembers) && strikes(p, plan.Corrupt) {
			t.Fatalf("seed %d damages disks where members come and go", seed)
		}
	}
	if len(met) != 4 {
		t.Errorf("only these met: %v", met)
	}
	for name, n := range met { // any order: the iterations are independent
		if n < seeds/100 {
			t.Errorf("%s meet in %d of %d plans", name, n, seeds)
		}
	}
}

func TestAScenarioThatJoinsOthersSaysNothingElse(t *testing.T) {
	for text, want := range map[string]string{
		"name: mine\nduration: 5s\njoin: 2\n":                         "",
		"name: mine\nduration: 5s\njoin: 2\nswarm: true\n":            "f:3: join can be combined only with name",
		"name: mine\nduration: 5s\njoin: 2..9\n":                      "f:3: join must be in the range 1..4",
		"name: mine\njoin: 2\n":                                       "f:1: duration is missing: it must be greater than 0",
		"name: mine\nduration: 5s\njoin: 2\nwithout: [crahses]\n":     "f:4: without[0] is invalid",
		"name: mine\nduration: 5s\njoin: 2\ncluster: {nodes: 3..5}\n": "f:3: join can be combined only with name",
	} {
		if _, err := plan.ParseScenario("f", []byte(text)); err == nil != (want == "") || (err != nil && !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestJoinedPlansSendLargeStateOverSlowLinks(t *testing.T) {
	s, err := library.Find(library.Combined)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		joined []string
		holds  func(plan.Plan) bool
	}{
		{"paced collections of many clients", []string{"stuck-leaders", "typed-pipelines", "crashing-leavers"}, func(p plan.Plan) bool {
			return p.Work.Types > 0 && p.Work.Clients > 20 && p.Limits.Pace > 0
		}},
		{"long values under many keys", []string{"deep-pipelines", "long-values"}, func(p plan.Plan) bool {
			return p.Work.Long > 0 && p.Work.Keys >= 1000
		}},
		{"long values over narrow links", []string{"long-values", "everything", "crashing-leavers"}, func(p plan.Plan) bool {
			return p.Work.Long > 0 && p.Limits.Bandwidth > 0 && p.Limits.Pace > 0
		}},
		{"long logs in small messages", []string{"stuck-leaders", "small-windows"}, func(p plan.Plan) bool {
			return p.Work.Clients > 20 && p.Work.Pause <= 100*time.Millisecond && p.Limits.Inflight > 0
		}},
	} {
		some := s
		some.Joinable = slices.DeleteFunc(slices.Clone(s.Joinable), func(o plan.Scenario) bool { return !slices.Contains(c.joined, o.Name) })
		found := false
		for seed := sim.Seed(0); seed < 100 && !found; seed++ {
			found = c.holds(plan.Draw(some, seed))
		}
		if !found {
			t.Errorf("no plan has %s", c.name)
		}
	}
}
