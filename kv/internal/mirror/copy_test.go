package mirror

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
	"github.com/understudy-kv/understudy/ring"
)

// With two partitions, the key "b" is in partition 0, and "a" is in partition 1.
var one, two = ring.Layout{Count: 1}, ring.Layout{Count: 2}

// A script feeds pages to a copy.
type script struct {
	*Copy
	t       *testing.T
	layout  ring.Layout // of the next pages
	now     time.Duration
	watcher *Watcher
	wakes   int

	betweenSlices func()
}

// load returns a copy in which the given keys have the value "old" and the version 1. All partitions are closed up to 10.
func load(t *testing.T, l ring.Layout, keys ...string) *script {
	s := &script{Copy: New("", l), t: t, layout: l}
	for _, p := range s.Partitions() {
		var items []follow.Item
		for _, key := range keys {
			if l.Locate([]byte(key)) == p {
				items = append(items, put(key, "old", 1))
			}
		}
		s.send(p, 10, follow.Page{Reset: true, Complete: true, Items: items})
	}
	s.watcher = s.Watch(func() { s.wakes++ })
	s.Take(s.watcher)
	return s
}

func put(key, value string, version uint64) follow.Item {
	return follow.Item{Key: []byte(key), Content: follow.String, Value: []byte(value), Version: version, UnchangedUntil: version - 1}
}

func removed(key string, version uint64) follow.Item {
	return follow.Item{Key: []byte(key), Version: version, UnchangedUntil: version - 1}
}

func (s *script) send(partition int, stamp uint64, page follow.Page) {
	page.Layout, page.Time = s.layout, 1000+s.now.Milliseconds()
	s.BeginUpdate(partition, &Answer{Page: page, Stamp: stamp, Closed: stamp, AskedAt: s.now}, s.now, true)
	for isDone, _ := s.ContinueUpdate(0); !isDone; isDone, _ = s.ContinueUpdate(0) {
		s.betweenSlices()
	}
}

func (s *script) complete(partition int, stamp uint64, items ...follow.Item) {
	s.send(partition, stamp, follow.Page{Complete: true, Items: items})
}

// read checks the values of some keys for a session at a position, and the stamp that the read returns.
func (s *script) read(position uint64, want string, keys ...string) {
	s.t.Helper()
	values := make([]Value, len(keys))
	stamp, outcome := s.Read(&Reader{Position: position, Now: func() time.Duration { return s.now }}, keys, values)
	got := map[Outcome]string{Behind: "behind ", Uncovered: "uncovered "}[outcome]
	for i := 0; outcome == Answered && i < len(values); i++ {
		got += map[bool]string{true: values[i].Text, false: "absent"}[values[i].Found] + " "
	}
	if got += fmt.Sprint("at ", stamp); got != want {
		s.t.Errorf("%q at %d: got %q, want %q", keys, position, got, want)
	}
}

func (s *script) changes(want ...Change) {
	s.t.Helper()
	batch, _ := s.Take(s.watcher)
	if got := batch.Changes(); !slices.Equal(got, want) {
		s.t.Errorf("got the changes %+v, want %+v", got, want)
	}
}

func TestReadNeedsTheClosedStamp(t *testing.T) {
	s := load(t, one, "a")
	s.read(0, "old at 1", "a")
	s.read(0, "absent at 10", "b")
	s.read(11, "behind at 11", "a")
	s.complete(0, 20, put("b", "new", 12), removed("a", 15))
	s.read(11, "new at 12", "b")
	s.read(0, "absent at 15", "a")
}

func TestEarlierValueLastsUntilAllPartitionsAreClosed(t *testing.T) {
	s := load(t, two, "a", "b")
	s.complete(1, 20, put("a", "new", 20))
	s.read(10, "old old at 10", "a", "b")
	s.read(19, "old at 19", "a")
	s.read(20, "new at 20", "a")
	s.read(20, "behind at 20", "a", "b")
	s.complete(0, 20)
	s.read(10, "new old at 20", "a", "b")
}

func TestEarlierValueEnds(t *testing.T) {
	for name, end := range map[string]func(*script){
		"after a while": func(s *script) {
			s.now += maxEarlierTime
			s.complete(1, 20)
		},
		"when a watcher has seen the change": func(s *script) { s.Take(s.watcher) },
	} {
		t.Run(name, func(t *testing.T) {
			s := load(t, two, "a", "b")
			s.complete(1, 20, removed("a", 20))
			s.read(0, "old at 1", "a")
			end(s)
			s.read(0, "absent at 20", "a")
			if len(s.keys) != 1 || s.Bytes() != keyBytes+len("b")+len("old") {
				t.Errorf("%d keys and %d bytes are left", len(s.keys), s.Bytes())
			}
		})
	}
}

func TestRoundIsNotTorn(t *testing.T) {
	s := load(t, two, "a", "b")
	a, b := put("a", "new", 20), put("b", "new", 30)
	a.UnchangedUntil, b.UnchangedUntil = 14, 15 // the round has locked them
	s.complete(1, 20, a)
	s.complete(0, 30, b)
	s.read(0, "behind at 30", "b", "a")
	s.read(20, "new at 30", "b")
	s.complete(1, 30)
	s.read(0, "new new at 30", "b", "a")
}

func TestIncompletePagesStayHidden(t *testing.T) {
	s := load(t, one, "a", "b", "c")
	s.send(0, 20, follow.Page{Reset: true, Items: []follow.Item{put("a", "new", 20), put("b", "old", 1)}})
	s.read(0, "old old old at 1", "a", "b", "c")
	s.changes()
	s.complete(0, 30, put("a", "newer", 25))
	s.read(0, "newer old absent at 30", "a", "b", "c")
	s.changes(Change{Key: "a", Value: "newer"}, Change{Key: "c", Deleted: true})
}

func TestKeyIsNotServedNearItsDeadline(t *testing.T) {
	s := load(t, one)
	item := put("a", "new", 20)
	item.Deadline = 2000
	s.complete(0, 20, item)
	s.changes(Change{Key: "a", Value: "new"})
	s.now = 700 * time.Millisecond
	s.read(0, "new at 20", "a")
	s.now = 800 * time.Millisecond
	s.read(0, "uncovered at 20", "a")
	s.now = 1100 * time.Millisecond
	s.complete(0, 30, removed("a", 30))
	s.changes(Change{Key: "a", Deleted: true, Expired: true})
}

func TestReplicaMustHaveEveryKeyOfAnUncoveredRead(t *testing.T) {
	s := load(t, one)
	s.complete(0, 20, follow.Item{Key: []byte("list"), Content: follow.Collection, Version: 12}, put("a", "new", 15))
	s.read(0, "uncovered at 15", "list", "a")
}

func TestMoveIsNoChange(t *testing.T) {
	s := load(t, one, "a", "b", "d") // "d" moves with "a", but was deleted just before
	s.layout = ring.Layout{Number: 1, Count: 2}
	s.complete(0, 20, removed("a", 20), removed("d", 15))
	s.changes()
	s.read(0, "behind at 20", "a")
	s.read(0, "old at 1", "b")
	s.send(1, 21, follow.Page{Reset: true, Complete: true, Items: []follow.Item{put("a", "old", 1)}})
	s.changes(Change{Key: "d", Deleted: true})
	s.read(0, "old absent at 21", "a", "d")

	// The keys return, and a late page of their former partition must not replace a newer value.
	s.layout = ring.Layout{Number: 2, Count: 2, Next: 1, Until: "z"}
	s.complete(0, 40, put("a", "newer", 40))
	s.layout = ring.Layout{Number: 1, Count: 2}
	s.complete(1, 25, put("a", "new", 25))
	s.changes(Change{Key: "a", Value: "newer"})
	s.layout = ring.Layout{Number: 3, Count: 1}
	s.complete(0, 50)
	s.changes()
	if len(s.Partitions()) != 1 || s.stagedBytes != 0 {
		t.Errorf("it follows %v, with %d staged bytes", s.Partitions(), s.stagedBytes)
	}
}

func TestValueOfAFormerPartitionIsNoEarlierValue(t *testing.T) {
	s := load(t, two, "a", "b")
	s.layout = ring.Layout{Number: 1, Count: 2, Next: 1, Until: "z"} // "a" was deleted before its range moved
	s.complete(0, 20)
	s.complete(0, 30, put("a", "new", 30))
	s.read(20, "new at 30", "a")
}

func TestAgeCoversMovingKeys(t *testing.T) {
	s := load(t, two, "a", "b")
	s.now = time.Second
	s.complete(0, 20)
	s.now, s.layout = 2*time.Second, ring.Layout{Number: 1, Count: 2, Next: 1, Until: "z"}
	s.complete(1, 30, removed("a", 30)) // this hides any write of "a" since the load
	if got := s.CompleteUntil(); got != 0 {
		t.Errorf("the copy is complete until %v while a key is in transit", got)
	}
	s.complete(0, 31, put("a", "new", 15))
	if got := s.CompleteUntil(); got != s.now {
		t.Errorf("the copy is complete until %v, want %v", got, s.now)
	}
}

func TestLoadWaitsForAKeyThatReturns(t *testing.T) {
	s := &script{Copy: New("", two), t: t, layout: two}
	s.send(0, 10, follow.Page{Reset: true, Complete: true})
	s.layout = ring.Layout{Number: 1, Epoch: 1, Count: 2, Next: 1, Until: "z"} // "a" is in partition 0
	s.send(1, 15, follow.Page{Reset: true, Complete: true})
	s.layout = ring.Layout{Number: 2, Epoch: 2, Count: 2}
	s.complete(0, 20)
	if s.IsLoaded() {
		t.Error("the copy counts as loaded, but neither partition has reported the key")
	}
	s.complete(1, 21, put("a", "old", 1))
	if !s.IsLoaded() {
		t.Error("the copy does not count as loaded")
	}
}

func TestSlowWatcherHasNoBacklog(t *testing.T) {
	s := load(t, one, "a")
	for i := range uint64(1000) {
		key := fmt.Sprint("key", i)
		s.complete(0, 20+2*i, put(key, "new", 20+2*i), put("a", key, 20+2*i))
		s.complete(0, 21+2*i, removed(key, 21+2*i))
	}
	s.changes(Change{Key: "a", Value: "key999"})
}

func TestLongUpdateRunsInHiddenSlices(t *testing.T) {
	const count, perSlice = 20_000, sliceSteps / changeSteps
	var keys []string
	var replaced []follow.Item
	for i := range count {
		keys = append(keys, fmt.Sprint("key", i))
		replaced = append(replaced, put(keys[i], "new", 20))
	}
	for name, c := range map[string]struct {
		items []follow.Item
		want  string
	}{"flush": {nil, "absent at 20"}, "swap": {replaced, "new at 20"}} {
		t.Run(name, func(t *testing.T) {
			s, pauses := load(t, one, keys...), 0
			lateWakes := 0
			late := s.Watch(func() { lateWakes++ })
			s.betweenSlices = func() {
				pauses++
				s.read(0, "uncovered at 10", keys[0])
				_, hasTaken := s.Take(s.watcher)
				_, hasTakenAll := s.Take(late)
				if hasTaken || hasTakenAll || s.wakes+lateWakes > 0 {
					t.Fatal("a watcher has seen a part of the update")
				}
			}
			s.send(0, 20, follow.Page{Reset: true, Complete: true, Items: c.items})
			s.read(0, c.want, keys[0])
			batch, _ := s.Take(s.watcher)
			if changes := len(batch.Changes()); pauses < count/perSlice || changes != count || s.wakes != 1 || lateWakes != 1 {
				t.Errorf("got %d pauses and %d changes, and the watchers were woken %d and %d times", pauses, changes, s.wakes, lateWakes)
			}
		})
	}
}

func TestHolders(t *testing.T) {
	rules, _ := ring.NewRules(ring.Rule{Prefix: "jobs:", Slot: ring.Slots - 1})
	for _, c := range []struct {
		prefix string
		layout ring.Layout
		want   []int
	}{
		{"a", ring.Layout{Count: 3}, []int{0, 1, 2}},
		{"{a", ring.Layout{Count: 3}, []int{0, 1, 2}},
		{"{a}", ring.Layout{Count: 3}, []int{2}},
		{"{a}", ring.Layout{Count: 1, Next: 3}, []int{0, 2}},
		{"jobs:1", ring.Layout{Count: 3, Rules: rules}, []int{0, 1, 2}}, // a key may continue with a tag
		{"jobs:{b}", ring.Layout{Count: 3, Rules: rules}, []int{0}},
		{"jobs", ring.Layout{Count: 3, Rules: rules}, []int{0, 1, 2}},
	} {
		if got := holders(c.prefix, c.layout); !slices.Equal(got, c.want) {
			t.Errorf("%q under %v: got %v, want %v", c.prefix, c.layout, got, c.want)
		}
	}
}
