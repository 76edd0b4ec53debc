package status

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestWithheldReplicasAreAWarning(t *testing.T) {
	m, err := directory.FirstMap(1, "", []ring.Member{{ID: 1}}, 4, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	leader := wire.NodeStatus{
		ID: 1, Recovered: true, Directory: message.Status{Group: wire.DirectoryGroup, Raft: raft.Status{Role: raft.Leader}},
		Withheld: []wire.Withheld{{Node: 1, Partitions: []int{0, 2}, Memory: 12 << 20, Disk: 11 << 20, NeededLimit: 45<<20 + 1}},
	}
	s := Summarize(View{Answers: map[ring.NodeID]wire.NodeStatus{1: leader}}.WithMap(m))
	const want = "partitions 0,2: the missing copies need 12MiB of memory and 11MiB of disk space on node 1, and a memory limit of at least 46MiB there"
	if !slices.Contains(s.Warnings, want) {
		t.Errorf("the warnings are %q", s.Warnings)
	}
	encoded, _ := json.Marshal(s)
	if !strings.Contains(string(encoded), `"withheldReplicas":[{"node":1,"partitions":[0,2],"memoryBytes":12582912,`) {
		t.Errorf("the JSON is %s", encoded)
	}
}
