package plan_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func elasticEverything(t *testing.T) plan.Scenario {
	t.Helper()
	s, err := library.Find("elastic-everything")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestElasticPlans(t *testing.T) {
	s, starts := elasticEverything(t), map[plan.Start]bool{}
	for seed := range sim.Seed(12) {
		p := plan.Draw(s, seed)
		starts[p.Elastic.Start] = true
		text := p.Encode()
		if again, err := plan.Parse("plan.yaml", text); err != nil || again.Elastic != p.Elastic || !bytes.Equal(again.Encode(), text) {
			t.Fatalf("seed %d is another plan out of a file: %v", seed, err)
		}
		if upgrades := bytes.Count(text, []byte("kind: upgrade")); (upgrades >= p.Cluster.Nodes) != (p.Elastic.Start == plan.FromStatic) {
			t.Errorf("seed %d starts from %s, and has %d upgrades", seed, p.Elastic.Start, upgrades)
		}
	}
	if len(starts) != 3 {
		t.Errorf("the starts are %v", starts)
	}
}

func TestBadElasticPlans(t *testing.T) {
	const (
		head = "plan: 1\nseed: 1\nduration: 1s\ncluster: {nodes: 3, partitions: 1, replication: 3}\n" +
			"workload: {clients: 1, keys: 1, pause: 1s}\nnetwork: {latency: 1ms}\ndisk: {sync: 1ms}\n"
		elastic = "elastic: {start: init, grace: 5s}\n"
	)
	for _, c := range [][2]string{
		{"elastic: {start: any, grace: 5s}", `:8: elastic.start must be one of [init members static], not "any"`},
		{"elastic: {grace: 5s}", ":8: elastic.start is missing"},
		{"elastic: {start: init, grace: 5ms}", ":8: elastic.grace must be between 1s and"},
		{"elastic: {start: init, grace: 5s, spare: -1}", ":8: elastic.spare must be in the range 0..128"},
		{"faults: [{kind: drain, target: 1}]", ":8: faults[0].kind drain needs an elastic cluster: add a line"},
		{"faults: [{kind: crash, target: controller}]", ":8: faults[0].target controller needs an elastic cluster"},
		{elastic + "faults: [{kind: change-members, target: leader of 0, voters: [1]}]", ":9: faults[0].kind change-members cannot be used in"},
		{elastic + "faults: [{kind: change-factor, target: 1}]", ":9: faults[0].factor is missing"},
		{"faults: [{kind: change-partitions, target: 1, partitions: 2}]", ":8: faults[0].kind change-partitions needs an elastic cluster"},
		{elastic + "faults: [{kind: change-partitions, target: 1}]", ":9: faults[0].partitions is missing"},
		{elastic + "faults: [{kind: change-partitions, target: 1, partitions: 65}]", ":9: faults[0].partitions must be in the range 1..64"},
		{elastic + "faults: [{kind: crash, target: 1, partitions: 2}]", ":9: faults[0].partitions applies only to the kind change-partitions"},
		{elastic + "faults: [{kind: lose-node, target: 1, then: crash}]", ":9: faults[0].then must be remove, replace or omitted"},
	} {
		if _, err := plan.Parse("bad.yaml", []byte(head+c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: %v, want %q", c[0], err, c[1])
		}
	}
}

func TestPartitionCountsNeedARange(t *testing.T) {
	s, err := library.Find("changing-partitions")
	if err != nil {
		t.Fatal(err)
	}
	s.Cluster.Partitions = plan.Range{Min: 2, Max: 2}
	if err := s.Validate(); err == nil || !strings.Contains(err.Error(), "draws its counts from cluster.partitions") {
		t.Errorf("got %v", err)
	}
}
