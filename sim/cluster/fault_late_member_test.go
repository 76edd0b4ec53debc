package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// hidesNeverMet is a codec that makes every member appear to have started.
type hidesNeverMet struct{ sim.Codec }

func (c hidesNeverMet) Append(b []byte, m actors.Message) ([]byte, error) {
	if s, is := m.(wire.NodeStatus); is {
		s.Hearings = slices.Clone(s.Hearings)
		for i := range s.Hearings {
			s.Hearings[i].NeverMet = false
		}
		m = s
	}
	return c.Codec.Append(b, m)
}

func TestWaitingForAbsentInitialMemberIsNoticed(t *testing.T) {
	r := newRun(plan.Plan{
		Seed: 1, Duration: 6 * time.Second,
		Cluster: plan.Cluster{Nodes: 3, Partitions: 1, Replication: 3},
		Elastic: plan.Elastic{Start: plan.FromMembers, Grace: 2 * time.Second},
		Work:    plan.Work{Clients: 1, Keys: 1, Pause: time.Second},
		Network: plan.Network{Latency: time.Millisecond}, Disk: plan.Disk{Sync: time.Millisecond},
		Strikes: []plan.Strike{{Kind: plan.Crash, Target: plan.On(3), For: 6 * time.Second}},
	})
	r.parts.codec = hidesNeverMet{r.parts.codec}
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.FirstLevelReached {
		t.Errorf("%v, want %q", found, check.FirstLevelReached)
	}
}

// Node 4 first starts when two of the three other initial members are gone. Its machine joins under a new ID.
func TestInitialMemberStartsAfterItsWitnessesLeft(t *testing.T) {
	r := elasticRun(t, plan.FromMembers, `{at: 0s, for: 12s, kind: crash, target: 4}, {at: 2s, kind: join, target: 3},
  {at: 2s, kind: join, target: 3}, {at: 4s, kind: remove, target: 1}, {at: 8s, kind: remove, target: 2}`)
	r.plan.Duration, r.plan.Elastic.Spare = 13*time.Second, 2
	if found := r.execute(nil).Violations; len(found) > 0 {
		t.Fatal(found)
	}
	if m := r.newestMap(); !m.WasRemoved(4) || m.Held()[7] == 0 {
		t.Errorf("node 7 has not replaced node 4: %+v", m)
	}
}
