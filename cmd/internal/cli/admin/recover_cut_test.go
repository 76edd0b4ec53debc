package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/recovery"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

func TestParseCuts(t *testing.T) {
	for values, want := range map[string]string{
		"3:1207 directory:58": "map[3:1207 16384:58] <nil>",
		"3:7 3:8":             "names partition 3 twice",
		"3":                   "is invalid",
		"3:0":                 "is invalid",
		"-1:5":                "is invalid",
		"16384:5":             "is invalid",
	} {
		if got := fmt.Sprint(parseCuts(strings.Fields(values))); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", values, got, want)
		}
	}
}

func TestDescribeCuts(t *testing.T) {
	first, last := recovery.Position{Index: 7}, recovery.Position{Index: 9}
	got := describeCuts(recovery.Plan{
		Directory:  recovery.Complete,
		Partitions: []recovery.Partition{{Outcome: recovery.MayLose}, {Outcome: recovery.Complete}, {Outcome: recovery.Empty}},
		Cuts:       []recovery.Cut{{Partition: ring.Directory, First: first, Last: last}, {First: first, Last: last, Recurs: true, Earlier: 4}},
		CutBefore:  map[int]raft.Index{ring.Directory: 7},
		Panicked:   []int{0, 1, 2},
	})
	rest := got
	for _, want := range []string{
		"the directory group: the log is CUT before entry 7, as requested", "none of them was acknowledged",
		"partition 0: the log is CUT before entry 7, which causes a panic", "only if a node got past", "WILL STOP AGAIN", "--cut-before 0:4",
		"partition 1", "nothing is cut", "partition 2", "a corrected binary",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing from:\n%s", want, got)
		}
	}
}
