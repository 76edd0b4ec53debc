package plan_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Only the absences are in force during the lasting period, and they leave every partition a majority.
func TestLastingPeriod(t *testing.T) {
	s, err := library.Find("healthy-cores")
	if err != nil {
		t.Fatal(err)
	}
	before, after, singleLinks := 0, 0, 0
	for seed := range sim.Seed(100) {
		p := plan.Draw(s, seed)
		got, err := plan.Parse("plan.yaml", p.Encode())
		if err != nil || !reflect.DeepEqual(normal(got), normal(p)) {
			t.Fatalf("seed %d: %v\n%s", seed, err, p.Encode())
		}
		if p.Lasting != s.Lasting || len(p.Absent) == 0 || 2*len(p.Absent) >= p.Cluster.Replication {
			t.Fatalf("seed %d:\n%s", seed, p.Encode())
		}
		for _, strike := range p.Strikes {
			switch {
			case strike.At+strike.For < p.Lasting.From:
				before++
			case strike.At > p.Lasting.To:
				after++
			default:
				t.Fatalf("seed %d has %+v", seed, strike)
			}
		}
		if p.Absent[0].Peer != 0 {
			singleLinks++
		}
	}
	if before == 0 || after == 0 || singleLinks == 0 {
		t.Errorf("%d faults come before the period and %d after it; %d absences concern one link", before, after, singleLinks)
	}
}

func TestBadLastingFaults(t *testing.T) {
	const common = "duration: 20s\ncluster: {nodes: 3, partitions: 1, replication: 3}\n" +
		"workload: {clients: 1, keys: 1, pause: 1s}\nnetwork: {latency: 1ms}\ndisk: {sync: 1ms}\n"
	for _, c := range []struct{ text, want string }{
		{"lasting: {to: 5s}", "lasting.from is missing"},
		{"lasting: {from: 5s}", "lasting.to is missing"},
		{"lasting: {from: 5s, to: 21s}", "lasting.to must be later than lasting.from (5s) and at most the duration (20s)"},
		{"lasting: {from: 5s, to: 9s}\nfaults: [{at: 4s, for: 2s, kind: crash, target: 1}]", "faults[0] may be in force during the lasting period"},
		{"absent: [{node: 1, how: flapping}]", "absent[0] needs a cut and a gap"},
		{"absent: [{node: 1, how: deaf, links: two}]", "absent[0].role is missing"},
		{"absent: [{role: boss, how: deaf}]", `"boss" is not one of [master`},
		{"absent: [{role: master, how: deaf, for: 2s}]", "absent[0].role needs a period"},
		{"lasting: {from: 5s, to: 9s}\nabsent: [{role: master, how: down, for: 2s, links: two}]", "absent[0].links applies only to"},
		{"lasting: {from: 5s, to: 9s}\nabsent: [{role: master, how: down, for: 2s}, {role: master, how: down, for: 2s}]", "absent[1].after"},
		{"absent: [{node: 1, how: paused, peer: 2}]", "absent[0].peer applies only to"},
		{"absent: [{node: 1, how: deaf, peer: 1}]", "absent[0].peer must be another node"},
		{"absent: [{node: 1, how: deaf, peer: 4}]", "absent[0].peer must be another node"},
	} {
		if _, err := plan.Parse("f", []byte("plan: 1\nseed: 1\n"+common+c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.text, err, c.want)
		}
	}
	_, err := plan.ParseScenario("f", []byte("name: mine\n"+common+"lasting: {from: 5s, to: 9s}"))
	if err == nil || !strings.Contains(err.Error(), "lasting has no effect without absent nodes") {
		t.Errorf("a period without absences: %v", err)
	}
}
