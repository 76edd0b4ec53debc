package status

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestCatchUpNotes(t *testing.T) {
	fetching := message.CatchUp{Stage: message.FetchingSnapshot, Percent: 40}
	outrun := message.CatchUp{Outrun: []raft.ID{3}}
	const progress = "node 3 is catching up: fetching a snapshot (40%) in partition 0"
	const remedy = "give node 1 a higher --snapshot-rate"
	for _, c := range []struct {
		name    string
		reports [3]message.CatchUp
		want    []string
	}{
		{"healthy", [3]message.CatchUp{}, nil},
		{"fetching", [3]message.CatchUp{2: fetching}, []string{progress}},
		{"outrun", [3]message.CatchUp{0: outrun, 2: fetching}, []string{progress, remedy}},
		{"outrun follower of an earlier release", [3]message.CatchUp{0: outrun}, []string{remedy}},
	} {
		nodes := scripted{script: func(s *scene) { s.Replicas[0].CatchUp = c.reports[s.ID-1] }}
		notes := Summarize(Observe(t.Context(), nodes)).CatchUpNotes
		if len(notes) != len(c.want) {
			t.Fatalf("%s: got %q, want %q", c.name, notes, c.want)
		}
		for i, note := range notes {
			if !strings.Contains(note, c.want[i]) {
				t.Errorf("%s: got %q, want %q", c.name, note, c.want[i])
			}
		}
	}
}
