package etcd37

import (
	"flag"
	"testing"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

var seeds = flag.Int("seeds", 200, "how many seeds to search")

// TestNoViolation searches with the seeds that find the bugs of earlier versions. One unfixed bug (etcd-io/raft#105)
// appears only in single-voter groups.
func TestNoViolation(t *testing.T) {
	found := foreign.Search(Library, 0, *seeds, nil)
	t.Log(found)
	if err := found.TooLittle(); err != nil {
		t.Error(err)
	}
	for s, find := range found.Finds {
		if !s.OneVoter || (s.Check != foreign.FreshRead && s.Check != check.Linearizability) {
			t.Errorf("seed %d: %s", find.Seed, find.Text)
		}
	}
}

// TestFixedBugs runs the first seeds that expose the bugs of v3.6.0 and v3.5.4.
func TestFixedBugs(t *testing.T) {
	for _, seed := range []sim.Seed{59, 1339, 5, 15, 27, 172} {
		if r := foreign.Run(Library, seed); r.Verdict != check.Pass {
			t.Errorf("seed %d: %v %v", seed, r.Verdict, r.Violations)
		}
	}
}
