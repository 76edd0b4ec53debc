package etcd35

import (
	"flag"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

var seeds = flag.Int("seeds", 200, "how many seeds to search")

// TestEarlyApply searches for etcd-io/etcd#14370. The leader of a single-voter group returns an entry as committed in
// the same Ready that asks for the entry to be saved.
func TestEarlyApply(t *testing.T) {
	found := foreign.Search(Library, 0, *seeds, nil)
	t.Log(found)
	if err := found.TooLittle(); err != nil {
		t.Error(err)
	}
	if _, ok := found.Finds[foreign.Symptom{Check: check.DurableCommit, OneVoter: true}]; !ok {
		t.Error("no entry was found applied before it was durable")
	}
	for s, find := range found.Finds {
		if !s.OneVoter && s.Check != foreign.FreshRead && s.Check != check.Linearizability {
			t.Errorf("seed %d: %s", find.Seed, find.Text)
		}
	}
}

// TestLostWrite runs the first seed with which a client noticed that bug: the only voter crashed between the reply and
// the sync.
func TestLostWrite(t *testing.T) {
	r := foreign.Run(Library, 27)
	if r.Plan.Nodes != 1 || !r.Broke(check.Linearizability) {
		t.Errorf("with %d voters: %v %v", r.Plan.Nodes, r.Verdict, r.Violations)
	}
}

func TestASeedReplays(t *testing.T) {
	if a, b := foreign.Run(Library, 59), foreign.Run(Library, 59); a.Hash != b.Hash {
		t.Errorf("a seed gave the traces %x and %x", a.Hash, b.Hash)
	}
}
