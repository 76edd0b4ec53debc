package etcd37

import (
	"testing"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// openSeed is the first seed that exposes etcd-io/raft#105, in v3.6.0 and v3.7.0. The leader of a single-voter group
// answers ReadIndex with its commit index even before it has committed an entry in its term. The commit index is not
// synced, so after a crash it may be lower than entries that were already applied and acknowledged.
const openSeed = 1276

func TestReadBeforeNoOp(t *testing.T) {
	r := foreign.Run(Library, openSeed)
	if r.Plan.Nodes != 1 || !r.Broke(foreign.FreshRead) {
		t.Errorf("seed %d with %d voters: %v %v", openSeed, r.Plan.Nodes, r.Verdict, r.Violations)
	}
}

func TestReadAfterNoOp(t *testing.T) {
	careful := Library
	careful.New = func(c foreign.Config, s foreign.Saved) foreign.Core {
		return &readsAfterNoOp{Core: Library.New(c, s)}
	}
	if r := foreign.Run(careful, openSeed); r.Verdict != check.Pass {
		t.Errorf("seed %d: %v %v", openSeed, r.Verdict, r.Violations)
	}
}

// readsAfterNoOp works around that bug. It requests no read index until the term's empty entry is committed.
type readsAfterNoOp struct {
	foreign.Core
	term, settled raft.Term
}

func (c *readsAfterNoOp) ReadIndex(name []byte) bool {
	if c.term > 0 && c.settled == c.term {
		return c.Core.ReadIndex(name)
	}
	return true // the harness repeats the request later
}

func (c *readsAfterNoOp) Ready() (foreign.Ready, bool) {
	r, any := c.Core.Ready()
	if r.Changed {
		c.term = r.Saved.Vote.Term
	}
	for _, e := range r.Committed {
		if e.Kind == raft.NoOp {
			c.settled = e.Term
		}
	}
	return r, any
}
