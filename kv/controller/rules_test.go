package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A queueModel is a cluster with a busy queue, whose coordinator completes every change at once if it has capacity.
type queueModel struct {
	*model
	hashingClients uint64
	lacksCapacity  bool
	report         related.Report
}

func newQueueModel(t *testing.T) *queueModel {
	w := &queueModel{model: newModelOf(t, 4, "", "", "")}
	w.report = related.Report{Rates: []related.Rate{{Prefix: "q:", Last: 600, Before: 600}}, Sizes: []related.Size{{Prefix: "q:"}}}
	w.alter = func(s *wire.NodeStatus) {
		s.HashingClients = w.hashingClients
		for i := range s.Replicas {
			s.Replicas[i].Report = w.report.Encode()
		}
		if z := w.m.Resize; w.lacksCapacity && z.Rules.Len() > 0 {
			s.Coordinator.LacksRoomFor = z.Epoch
		} else {
			s.Coordinator.Layout = ring.Layout{Number: z.Epoch, Epoch: z.Epoch, Count: z.Partitions, Rules: z.Rules}
		}
	}
	return w
}

func (w *queueModel) wantRules(after time.Duration, count int) {
	w.t.Helper()
	w.run(after)
	if w.m.Layout.Rules.Len() != count || w.m.Resizing() {
		w.t.Fatalf("got %v with the request %+v, want %d rules", w.m.Layout, w.m.Resize, count)
	}
}

func TestAutomaticRulesYieldToHashingClients(t *testing.T) {
	w := newQueueModel(t)
	w.wantRules(time.Minute, 0)
	w.hashingClients = 1
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(time.Minute, 0)
	w.hashingClients = 0
	w.wantRules(15*time.Second, 1)
	w.hashingClients = 1
	w.deliver(wire.StatusRequest{})
	w.wantRules(100*time.Millisecond, 0)
	w.hashingClients = 0
	w.wantRules(14*time.Minute, 0)
	w.wantRules(2*time.Minute, 1)

	w.command(directory.Command{Kind: directory.AddRules, Rules: w.m.Rules})
	w.hashingClients = 1
	w.wantRules(time.Minute, 1)
}

func TestAutomaticRuleWithoutCapacityIsReversed(t *testing.T) {
	w := newQueueModel(t)
	w.lacksCapacity = true
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(10*time.Second, 0)
	w.lacksCapacity = false
	w.wantRules(14*time.Minute, 0)
	w.wantRules(2*time.Minute, 1)
	w.command(directory.Command{Kind: directory.AutomateRules})
	w.wantRules(time.Second, 0)
}

func TestCostlyRuleReturnsEarlyOnlyIfItIsMuchBusier(t *testing.T) {
	w := newQueueModel(t)
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(time.Minute, 1)
	w.report.Sizes[0] = related.Size{Prefix: "q:", Keys: 1000, Plain: 600_000}
	w.wantRules(25*time.Second, 1)
	w.wantRules(15*time.Second, 0)
	w.report.Sizes[0].Plain = 0
	w.wantRules(5*time.Minute, 0)
	w.report.Rates[0].Last *= liftingFactor
	w.wantRules(15*time.Second, 1)
}

// dropAsCostly shows plain commands until the queue's rule has left.
func (w *queueModel) dropAsCostly() {
	w.t.Helper()
	w.report.Sizes[0] = related.Size{Prefix: "q:", Keys: 1000, Plain: 600_000}
	w.wantRules(time.Minute, 0)
	w.report.Sizes[0].Plain = 0
}

func TestCostlyRuleWaitsLongerAfterEachDrop(t *testing.T) {
	w := newQueueModel(t)
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(time.Minute, 1)
	for _, wait := range []time.Duration{14 * time.Minute, 29 * time.Minute} {
		w.dropAsCostly()
		w.wantRules(wait, 0)
		w.wantRules(2*time.Minute, 1)
	}
}

func TestCostlyRuleReturnsOnceForANewFamily(t *testing.T) {
	w := newQueueModel(t)
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(time.Minute, 1)
	for _, want := range []int{1, 0} {
		w.report.Rates[0].Families = related.Leaves.Set()
		w.dropAsCostly()
		w.wantRules(time.Minute, 0)
		w.report.Rates[0].Families |= related.FamilyOf([]byte("q:result:1"), len("q:")).Set()
		w.wantRules(time.Minute, want)
	}
}

func TestRejectedPrefixesDoNotKeepAQueueFromItsRule(t *testing.T) {
	w := newQueueModel(t)
	alter := w.alter
	w.alter = func(s *wire.NodeStatus) {
		alter(s)
		var busy related.Report
		for i := range ring.MaxRules {
			busy.Rates = append(busy.Rates, related.Rate{Prefix: fmt.Sprintf("user:%02d", i), Last: 9000, Before: 9000})
		}
		s.Coordinator.Report = busy.Encode()
	}
	for i := range ring.MaxRules {
		w.report.Sizes = append(w.report.Sizes, related.Size{Prefix: fmt.Sprintf("user:%02d", i), Keys: 100, Strays: 99})
	}
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(30*time.Second, 1)
}

func TestBusyRulesInOnePartitionAreParted(t *testing.T) {
	w := newQueueModel(t)
	w.report = related.Report{}
	for _, prefix := range []string{"a:", "b:", "c:", "d:", "e:"} { // one more than there are partitions
		added, _ := ring.NewRules(ring.Rule{Prefix: prefix})
		w.command(directory.Command{Kind: directory.AddRules, Rules: added})
		w.report.Sizes = append(w.report.Sizes, related.Size{Prefix: prefix})
		w.run(time.Second)
	}
	w.command(directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: w.m.Epoch, Balance: &ring.Balance{Mode: ring.BalanceOn}}})
	w.wantRules(time.Minute, 5)
	for rule := range w.m.Layout.Rules.All() {
		if w.m.Locate([]byte(rule.Prefix)) == w.m.Locate([]byte("e:")) {
			w.report.Rates = append(w.report.Rates, related.Rate{Prefix: rule.Prefix, Last: 6000})
		}
	}
	w.wantRules(30*time.Second, 5)
	if w.m.Locate([]byte(w.report.Rates[0].Prefix)) == w.m.Locate([]byte("e:")) {
		t.Errorf("the busy rules %v still share a partition", w.report.Rates)
	}
	settled := w.m.Layout
	w.wantRules(20*time.Minute, 5)
	if w.m.Layout != settled {
		t.Error("rules keep moving under a steady load")
	}
}
