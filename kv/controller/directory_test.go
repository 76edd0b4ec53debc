package controller

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

func TestOnlyNewClusterMatchesItsDirectoryGroupByItself(t *testing.T) {
	w := newModelOf(t, 4, "a", "a", "a", "b", "c")
	expect := func(when string, replicas int) {
		t.Helper()
		w.run(time.Minute)
		if len(w.m.DirectoryOwners) != replicas || w.m.Level != store.Level {
			t.Fatalf("%s: the directory group is on %d at level %d, want %d replicas", when, w.m.DirectoryOwners, w.m.Level, replicas)
		}
	}
	expect("new", 3)
	w.m.Level, w.m.Settings.Directory = store.FidelityLevel-1, 0
	w.deliver(w.m)
	expect("upgraded", 5)
	w.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Directory: ring.MatchedDirectory}})
	expect("requested", 3)
}
