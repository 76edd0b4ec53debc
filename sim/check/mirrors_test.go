package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

func TestMirrorViewsCanFail(t *testing.T) {
	// The first partition's transactions are committed at the times 10 and 20, and each step happens at the time 30.
	writes := [][]string{{"a=1", "b=1"}, {"a=2", "b=2"}}
	for _, test := range []struct {
		name, want string
		age        time.Duration
		steps      []string // a batch of changes, or a read in one session
	}{
		{"every state", "", 30, []string{"a=1 b=1", "read a=1", "a=2 b=2", "read a=2"}},
		{"a skipped state", "", 0, []string{"a=2 b=2"}},
		{"a lagging mirror", "", 10, []string{"a=1 b=1"}},
		{"a low age", check.MirrorAgeTrue, 9, []string{"a=1 b=1"}},
		{"half of a transaction", check.MirrorChangesTrue, 30, []string{"a=1 b=1", "a=2"}},
		{"values out of order", check.MirrorChangesTrue, 30, []string{"a=2 b=2", "a=1 b=1"}},
		{"a value that never existed", check.MirrorChangesTrue, 30, []string{"a=3"}},
		{"a deletion that never happened", check.MirrorChangesTrue, 30, []string{"a=1 b=1", "a b"}},
		{"a repeated value", check.MirrorChangesTrue, 30, []string{"a=1 b=1", "a=1"}},
		{"a read behind the watcher", check.MirrorReadsFollowChanges, 30, []string{"a=2 b=2", "read a=1"}},
		{"a read behind the session", check.SequentialConsistency, 30, []string{"read a=2", "read b=1"}},
	} {
		s, first := newSequentialTest(), check.Group(1)
		for i, pairs := range writes {
			var ops []store.Op
			var results []store.Result
			s.now += 10
			for _, pair := range pairs {
				ops = append(ops, store.Op{Kind: store.Put, Key: []byte(pair[:1]), Value: []byte(pair[2:])})
				results = append(results, store.Result{Code: store.OK, Version: uint64(i + 1)})
			}
			s.Track(ops)
			s.EntryApplied(first, raft.Entry{Stamp: raft.Stamp(i + 1)}, ops, results)
		}
		s.now += 10
		view, session := s.NewMirrorView("a mirror", 0, "", 100), s.session()
		for _, step := range test.steps {
			if pair, isRead := strings.CutPrefix(step, "read "); isRead {
				call := session.Begin(first, []store.Op{{Kind: store.Get, Key: []byte(pair[:1])}})
				call.FollowView(view)
				call.ReadValues([]store.Result{{Code: store.OK, Value: []byte(pair[2:])}})
				continue
			}
			var changes []check.MirrorChange
			for pair := range strings.FieldsSeq(step) {
				key, value, exists := strings.Cut(pair, "=")
				changes = append(changes, check.MirrorChange{Key: key, Value: value, Deleted: !exists})
			}
			view.Add(changes)
			view.Check(changes, test.age)
		}
		var found []string
		for _, v := range s.found {
			found = append(found, v.Check)
		}
		if strings.Join(found, " ") != test.want {
			t.Errorf("%s: found %v, want %q", test.name, s.found, test.want)
		}
	}
}
