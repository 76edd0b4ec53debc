package archive

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// Partition 1 panics at stamp 35, and partition 2 at stamp 25.
func TestEntriesThatPanic(t *testing.T) {
	dir, s := Directory(t.TempDir()), newSource(t)
	w := s.base(dir, 1, 10)
	s.follow(w, 20)
	for i, stamp := range []raft.Stamp{35, 25} {
		page := newSource(t).put(stamp)
		s.check(w.Page(i+1, page, page.AppendTo(nil)))
	}
	s.follow(w, 40)
	w.close()
	broken := func(int) *store.Store { // it panics at any earlier stamp, unless a snapshot replaces it
		state := store.New()
		state.Apply(99, nil)
		return state
	}

	a := mustOpen(t, dir)
	restore := func(at raft.Stamp) error {
		m, err := a.At(at, nil)
		s.check(err)
		defer m.Close()
		return m.Cut.Replay(m, broken, func(int, *store.Store) error { return nil })
	}
	const want = "partition 2: a bug caused a panic at log entry 1: kv: stamp 25 after 99; this binary can replay the partition only up to position 24"
	if err := restore(25); fmt.Sprint(err) != want {
		t.Errorf("a restore with the entry returns %v", err)
	}
	s.check(restore(24))
	_, err := a.Verify(VerifyOptions{Empty: broken})
	s.check(err)
	if problems := fmt.Sprint(errors.Join(a.Problems()...)); !strings.Contains(problems, want) || describeRanges(a) != "10-24" {
		t.Errorf("the verification finds the ranges %q and the problems %q", describeRanges(a), problems)
	}
}
