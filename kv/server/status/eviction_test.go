package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestEvictionNotes(t *testing.T) {
	for _, c := range []struct {
		setting  eviction.Setting
		limitMiB uint64
		want     []string // a part of each note
	}{
		{eviction.Setting{Prefixes: []string{"cache:"}}, 100, nil},
		{eviction.Setting{Policy: eviction.VolatileLRU}, 100, []string{"volatile-lru has no scope, so locks can be evicted"}},
		{eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{"cache:"}}, 100, nil},
		{eviction.Setting{Policy: eviction.AllKeysLRU, Databases: 2}, 100, nil},
		{eviction.Setting{Policy: eviction.AllKeysLRU, Databases: 2}, 0, []string{"has no effect"}},
	} {
		current, outdated := withMemory(0, c.limitMiB, 0), withMemory(0, c.limitMiB, 0)
		current.Replicas[0].Group, outdated.Replicas[0].Group = wire.Group(0), wire.Group(0)
		current.Replicas[0].Raft.Delivered, current.Replicas[0].Summary.Eviction = 2, string(c.setting.AppendTo(nil))
		m := ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}}, Owners: [][]ring.NodeID{{1, 2}}}
		s := Summarize(View{Answers: map[ring.NodeID]wire.NodeStatus{1: current, 2: outdated}}.WithMap(m))
		if (s.Eviction != nil) != (c.setting.Policy != eviction.None) || !slices.EqualFunc(s.MemoryNotes, c.want, strings.Contains) {
			t.Errorf("%+v: got %v and %q, want %q", c.setting, s.Eviction, s.MemoryNotes, c.want)
		}
	}
}

func TestNotesAboutAShrunkenCache(t *testing.T) {
	limit := func(mebibytes int64) Node { return Node{Memory: Memory{Limit: mebibytes * mib}} }
	automatic, emptied := limit(205), limit(100)
	automatic.Memory.Automatic, emptied.Memory.CacheLossAge = true, 89.5
	for _, c := range []struct {
		nodes []Node
		want  []string // a part of each note
	}{
		{[]Node{limit(100), limit(105), {State: NoAnswer}}, nil},
		{[]Node{limit(100), limit(8), limit(0)}, []string{"node 2: the memory limit of 8MiB is lower than on nodes 1,3"}},
		{[]Node{limit(2048), automatic}, []string{"restart with a higher --memory-budget"}},
		{[]Node{limit(100), emptied}, []string{"node 2: eviction removed more than half of the cached keys 1m30s ago"}},
	} {
		s := Cluster{Nodes: c.nodes, Eviction: &Eviction{Prefixes: []string{"cache:"}}}
		for i := range s.Nodes {
			s.Nodes[i].ID = uint64(i + 1)
		}
		if got := s.evictionNotes(); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
