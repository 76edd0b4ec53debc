package status

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

func TestCountAdvice(t *testing.T) {
	for _, test := range []struct {
		name              string
		nodes, partitions int
		change            func(*ring.Map)
		want              string // or empty, for no note
	}{
		{"one partition on three nodes", 3, 1, nil, ""},
		{"many on three", 3, 16, nil, "run 'understudy partitions auto' to return to 1 partition"},
		{"many on three before the upgrade", 3, 16, func(m *ring.Map) { m.Level-- }, "'understudy partitions 1'"},
		{"many on three, about to return", 3, 16, func(m *ring.Map) { m.AutoShrink = true }, PendingReturn},
		{"many on three, returning", 3, 16, func(m *ring.Map) { m.Resize = ring.Resize{Partitions: 1, From: 16} }, "changing from 16 to 1"},
		{"many on four", 4, 16, nil, ""},
		{"many on four, of which one is dead", 4, 16, func(m *ring.Map) { m.Members[0].Down, m.Members[0].Downtime = true, m.Settings.Grace }, ""},
		{"one on five", 5, 1, nil, "only 3 of the 5 nodes can hold data"},
		{"one on five, about to grow", 5, 1, func(m *ring.Map) { m.AutoGrow = true }, ""},
		{"two on five", 5, 2, nil, ""},
	} {
		var members []ring.Member
		for id := range ring.NodeID(test.nodes) {
			members = append(members, ring.Member{ID: id + 1})
		}
		m, err := directory.FirstMap(1, "", members, test.partitions, ring.Settings{})
		if err != nil {
			t.Fatal(err)
		}
		m.Level = directory.AvailabilityLevel
		if test.change != nil {
			test.change(&m)
		}
		got := strings.Join(Summarize(View{}.WithMap(m)).PartitionNotes(), "\n")
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
