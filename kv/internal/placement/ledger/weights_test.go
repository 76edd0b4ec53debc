package ledger

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestPartitionWithoutAWorkingOwnerHasTheAverageWeight(t *testing.T) {
	m, err := directory.FirstMap(1, "", []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, 3, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	damaged := raft.Status{Damaged: true}
	for _, c := range []struct {
		name    string
		replica message.Status
		want    uint64
	}{
		{"empty", message.Status{}, 0},
		{"damaged", message.Status{Raft: damaged}, 200},
		{"stopped", message.Status{Stopped: "a file is missing"}, 200},
		{"damaged and large", message.Status{Raft: damaged, Summary: message.Summary{MemoryBytes: 500}}, 500},
	} {
		c.replica.Group = wire.Group(2)
		answers := map[ring.NodeID]wire.NodeStatus{1: {Replicas: []message.Status{
			{Group: wire.Group(0), Summary: message.Summary{MemoryBytes: 100}},
			{Group: wire.Group(1), Summary: message.Summary{MemoryBytes: 300}},
			c.replica,
		}}}
		if got := New(survey.Of(m, answers)).Partitions[2].Memory; got != c.want {
			t.Errorf("the only replica is %s: the partition weighs %d bytes, want %d", c.name, got, c.want)
		}
	}
}
