package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// withMemory returns the status of a node. The sizes are in MiB.
func withMemory(budget, limit, data uint64) wire.NodeStatus {
	s := wire.NodeStatus{MaxMemory: limit * mib, Process: wire.ProcessStatus{MemoryBudget: budget * mib}, Replicas: make([]message.Status, 1)}
	s.Replicas[0].Summary.MemoryBytes = data * mib
	return s
}

func TestMemoryNotes(t *testing.T) {
	fine := withMemory(4096, 2048, 2050)
	reduced := fine
	reduced.Process.ReducedMemory = 3072 * mib
	for _, c := range []struct {
		name  string
		nodes []wire.NodeStatus
		want  []string // a part of each note
	}{
		{"full nodes", []wire.NodeStatus{fine, fine}, nil},
		{"similar machines", []wire.NodeStatus{fine, withMemory(4300, 2048, 0)}, nil},
		{"an older release", []wire.NodeStatus{fine, withMemory(0, 0, 9000)}, nil},
		{"no limit", []wire.NodeStatus{withMemory(4096, 0, 1), fine, withMemory(4096, 0, 1)}, []string{"nodes 1,3: keys and values have no memory limit"}},
		{"a high limit", []wire.NodeStatus{fine, withMemory(4096, 3072, 0)}, []string{
			"node 2: --max-memory 3GiB is more than the 2GiB that a memory budget of 4GiB can hold: restart with --max-memory auto, or with a budget of 6GiB",
		}},
		{"much data", []wire.NodeStatus{withMemory(4096, 2048, 2500), withMemory(4096, 2048, 3072)}, []string{"nodes 1-2: keys and values take 3GiB"}},
		{"a lowered container", []wire.NodeStatus{fine, reduced}, []string{"node 2: the machine or container allows only 3GiB"}},
		{"a small budget", []wire.NodeStatus{withMemory(256, 50, 0)}, []string{"node 1: the memory budget of 256MiB is below the supported 512MiB"}},
		{"unequal budgets", []wire.NodeStatus{fine, withMemory(512, 100, 0), fine}, []string{"budgets differ (512MiB on node 2; 4GiB on nodes 1,3)"}},
	} {
		var s Cluster
		for i, answer := range c.nodes {
			s.Nodes = append(s.Nodes, Node{ID: uint64(i + 1), Memory: newMemory(answer)})
		}
		if got := s.memoryNotes(); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAdviceForAFullNodeNamesLargeLibraries(t *testing.T) {
	for libraries, want := range map[uint64]string{
		1:   ": delete keys, add nodes",
		100: ": delete function libraries, which take 100MiB, delete keys, add nodes",
		220: ": delete function libraries, which take 220MiB, add nodes",
	} {
		answer := withMemory(512, 205, 220)
		answer.Replicas[0].Summary.LibraryBytes = libraries * mib
		n := Node{ID: 1, Full: true, Memory: newMemory(answer)}
		if got := strings.Join(warningsOf(n.findings()), "\n"); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAutomaticLimitIsNoWarningAtALowFeatureLevel(t *testing.T) {
	for _, automatic := range []bool{false, true} {
		answer := withMemory(512, 100, 0)
		answer.Process.AutomaticLimit = automatic
		v := View{Map: ring.Map{Level: store.FirstLevel, Members: []ring.Member{{ID: 1}}}, Answers: map[ring.NodeID]wire.NodeStatus{1: answer}}
		if got := warningsOf(v.levelFindings()); (len(got) == 0) != automatic {
			t.Errorf("automatic: %v; warnings: %q", automatic, got)
		}
	}
}
