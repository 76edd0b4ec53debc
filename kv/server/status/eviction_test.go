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
		current, outdated := withMemory(0, c.limitMiB, 0), withMemory(0, 0, 0)
		current.Replicas[0].Group, outdated.Replicas[0].Group = wire.Group(0), wire.Group(0)
		current.Replicas[0].Raft.Delivered, current.Replicas[0].Summary.Eviction = 2, string(c.setting.AppendTo(nil))
		m := ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}}, Owners: [][]ring.NodeID{{1, 2}}}
		s := Summarize(View{Answers: map[ring.NodeID]wire.NodeStatus{1: current, 2: outdated}}.WithMap(m))
		if (s.Eviction != nil) != (c.setting.Policy != eviction.None) || !slices.EqualFunc(s.MemoryNotes, c.want, strings.Contains) {
			t.Errorf("%+v: got %v and %q, want %q", c.setting, s.Eviction, s.MemoryNotes, c.want)
		}
	}
}
