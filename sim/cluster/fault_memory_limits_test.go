package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// hidesLimit is a codec that hides all memory limits from the controller.
type hidesLimit struct{ sim.Codec }

func (c hidesLimit) Append(b []byte, m actors.Message) ([]byte, error) {
	if s, is := m.(wire.NodeStatus); is {
		s.MaxMemory, s.Full = 0, false
		m = s
	}
	return c.Codec.Append(b, m)
}

func TestOverfilledServerIsNoticed(t *testing.T) {
	p := plan.Draw(leaderCrashes, 1)
	p.Duration, p.Strikes, p.Limits.Memory = time.Second, nil, 100_000
	p.Cluster.Nodes, p.Cluster.Partitions, p.Cluster.Replication = 3, 4, 3
	p.Elastic = plan.Elastic{Start: plan.FromMembers, Grace: 2 * time.Second}
	r := newRun(p)
	r.parts.codec = hidesLimit{r.parts.codec}
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.MovesFit {
		t.Errorf("%v, want %q", found, check.MovesFit)
	}
}
