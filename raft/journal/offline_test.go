package journal

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

type stoppedDisk map[string]actors.LogOpened

func (d stoppedDisk) Logs() []string                       { return slices.Sorted(maps.Keys(d)) }
func (d stoppedDisk) ReadLog(name string) actors.LogOpened { return d[name] }

func TestReadOffline(t *testing.T) {
	// Generation n holds a vote of term n.
	log := func(n uint64, lossy bool, err error, more ...[]byte) actors.LogOpened {
		_, records := FirstLog([]Append{{Group: 1, Save: raft.Save{Vote: raft.Vote{Term: raft.Term(n)}}}})
		records[0] = appendHeader(nil, n, lossy)
		return actors.LogOpened{Records: append(records, more...), Err: err}
	}
	first, complete := log(1, false, nil), appendComplete(nil)
	for name, c := range map[string]struct {
		disk stoppedDisk
		want string // Recovered.Damaged, then the group's term and Damaged flag
	}{
		"none":           {stoppedDisk{}, "true"},
		"copying":        {stoppedDisk{"journal-1": first, "journal-2": log(2, false, nil)}, "false 1 false"},
		"copied":         {stoppedDisk{"journal-1": first, "journal-2": log(2, false, nil, complete)}, "false 2 false"},
		"newest damaged": {stoppedDisk{"journal-1": first, "journal-2": log(2, false, actors.ErrCorrupt)}, "true 2 true"},
		"newest gone":    {stoppedDisk{"journal-1": first, "journal-2": {Err: actors.ErrCorrupt}}, "true 1 true"},
		"repaired":       {stoppedDisk{"journal-2": log(2, true, nil, complete)}, "true 2 false"},
	} {
		found, err := Read(c.disk)
		got := fmt.Sprint(found.Damaged)
		for _, s := range found.States {
			got += fmt.Sprintf(" %d %v", s.State.Vote.Term, s.State.Damaged)
		}
		if got != c.want || err != nil {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, c.want)
		}
	}
}
