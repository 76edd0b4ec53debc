package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A misconfirming store replaces the receipts of every confirmation.
type misconfirming struct {
	peer.Store
	receipt store.Receipt
}

func (misconfirming) StartApply(raft.Entry) peer.Job { return nil }

func (s misconfirming) Apply(e raft.Entry) []byte {
	if c, err := store.DecodeCommand(e.Data); err == nil && len(c.Ops) == 1 && c.Ops[0].Kind == store.ConfirmPops {
		c.Ops[0].Value = store.ConfirmPopsOp(s.receipt).Value
		e.Data = c.AppendTo(nil)
	}
	return s.Store.Apply(e)
}

func TestPlantedBugsOfRedelivery(t *testing.T) {
	skipIfShort(t)
	for rule, receipt := range map[string]store.Receipt{check.JobsKept: {Count: 1 << 63}, check.JobsNotRepeated: {}} {
		p := plan.Draw(leaderCrashes, 1)
		p.Duration, p.Strikes, p.Cluster.Partitions, p.Work.Jobs = 4*time.Second, nil, 1, 1
		r := newRun(p)
		plantStore(func(s peer.Store) peer.Store { return misconfirming{s, receipt} })(&r.parts)
		if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != rule {
			t.Errorf("found %v, want %q", found, rule)
		}
	}
}
