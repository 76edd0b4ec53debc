package cluster

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// drillPlans returns one plan for each drill of the built-in scenarios.
func drillPlans() (plans []plan.Plan) {
	for _, s := range library.All() {
		for seed := range sim.Seed(len(s.Drills)) {
			plans = append(plans, plan.Draw(s, seed+1))
		}
	}
	return plans
}

// A drill that is skipped checks nothing.
func TestEachDrillRuns(t *testing.T) {
	skipIfShort(t)
	missing := maps.Clone(drills)
	for _, drawn := range drillPlans() {
		p, err := plan.Parse("plan.yaml", drawn.Encode())
		if err != nil {
			t.Fatal(err)
		}
		report := Run(p, func(e *sim.Event) {
			if e.Kind == sim.Noted && strings.HasPrefix(e.Text, drillSkipped) {
				t.Errorf("%s seed %d: %s", p.Scenario, p.Seed, e.Text)
			} else if e.Kind == sim.Noted && e.Text == "drill: "+string(p.Drill) {
				delete(missing, p.Drill)
			}
		})
		if report.Verdict != check.Pass {
			t.Errorf("%v", report)
		}
	}
	if len(missing) > 0 {
		t.Errorf("no scenario has run the drills %v", slices.Sorted(maps.Keys(missing)))
	}
}

// An unobservedStore never reports stored keys, so the poisoned command does not panic and its effect remains.
type unobservedStore struct{ peer.Store }

func (unobservedStore) Observe(func(string)) {}

// A skipsFatal store never logs the value at which it would panic.
type skipsFatal struct{ peer.Store }

func (skipsFatal) Premature(request []byte) bool {
	return strings.Contains(string(request), fatalValue)
}

// plantDigest returns a planted bug that modifies digests on their way.
func plantDigest(change func(*peer.Digest)) func(*parts) {
	return func(p *parts) {
		p.codec = tamper(func(m actors.Message) actors.Message {
			if digest, is := m.(peer.Digest); is {
				change(&digest)
				return digest
			}
			return m
		})
	}
}

func TestDrillsNoticeBugs(t *testing.T) {
	for _, c := range []struct {
		drill plan.Drill
		rule  string
		plant func(*parts)
	}{
		{plan.Divergence, check.DivergedStop, func(p *parts) {
			p.codec = tamper(func(m actors.Message) actors.Message {
				if _, is := m.(peer.Checksum); is {
					return peer.Checksum{}
				}
				return m
			})
		}},
		{plan.DamagedMemory, check.DamageContained, plantDigest(func(m *peer.Digest) { m.Entry = 0 })},
		{plan.DamagedMemory, check.SoundNotAccused, plantDigest(func(m *peer.Digest) { m.Hash = 0 })},
		{plan.StorePanic, check.PanicsContained, plantStore(func(s peer.Store) peer.Store { return skipsFatal{s} })},
		{plan.Panic, check.PanicsUndone, func(p *parts) {
			sound := p.machine
			p.machine = func() peer.StateMachine {
				m := sound()
				return unobservedStore{m.(peer.Store)}
			}
		}},
	} {
		p := plan.Draw(leaderCrashes, 1)
		p.Drill, p.Duration, p.Strikes = c.drill, p.Duration/10, nil
		p.Cluster.Partitions = 2
		r := newRun(p)
		c.plant(&r.parts)
		if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != c.rule {
			t.Errorf("%s: want a violation of %s, got %v", c.drill, c.rule, found)
		}
	}
}
