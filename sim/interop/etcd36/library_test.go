package etcd36

import (
	"flag"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

var seeds = flag.Int("seeds", 200, "how many seeds to search")

// TestStaleReadIndex searches for etcd-io/etcd#20418. A heartbeat carries the context of a read. If a finished read is
// requested again, delayed responses to its old heartbeats confirm it again, together with all reads that are queued
// before it, although the leader may have been deposed long ago.
func TestStaleReadIndex(t *testing.T) {
	found := foreign.Search(Library, 0, *seeds, nil)
	t.Log(found)
	if err := found.TooLittle(); err != nil {
		t.Error(err)
	}
	if _, ok := found.Finds[foreign.Symptom{Check: foreign.FreshRead}]; !ok {
		t.Error("no stale read index was found")
	}
	for s, find := range found.Finds {
		if s.Check != foreign.FreshRead && s.Check != check.Linearizability {
			t.Errorf("seed %d: %s", find.Seed, find.Text)
		}
	}
}

// TestStaleRead runs the first seed with which a client noticed that bug: a write was acknowledged, and a later read
// missed it.
func TestStaleRead(t *testing.T) {
	r := foreign.Run(Library, 1339)
	if r.Plan.Nodes == 1 || !r.Broke(check.Linearizability) {
		t.Errorf("with %d voters: %v %v", r.Plan.Nodes, r.Verdict, r.Violations)
	}
}

func TestASeedReplays(t *testing.T) {
	if a, b := foreign.Run(Library, 59), foreign.Run(Library, 59); a.Hash != b.Hash {
		t.Errorf("a seed gave the traces %x and %x", a.Hash, b.Hash)
	}
}
