package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

func TestStatusHealthy(t *testing.T) {
	s := Cluster{Nodes: []Node{{ID: 1, State: "up"}}, Partitions: []Partition{{Leader: 1}}}
	s.addFindings(View{}, nil)
	if got := s.Warnings; got == nil || len(got) > 0 {
		t.Errorf("warnings are %#v", got)
	}
}

// A replica's members are shown only if they differ from the owners in the cluster map.
func TestStatusMembers(t *testing.T) {
	owners := []ring.NodeID{3, 1, 2}
	for _, c := range []struct {
		members raft.Configuration
		want    string
	}{
		{raft.Configuration{}, ""},
		{raft.Configuration{Voters: []raft.ID{1, 2, 3}}, ""},
		{raft.Configuration{Voters: []raft.ID{1, 2, 4}}, "{1 2 4}"},
		{raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4}}, "{1 2 3 | learners 4}"},
	} {
		if got := strangers(c.members, owners); got != c.want {
			t.Errorf("%v is told as %q, want %q", c.members, got, c.want)
		}
	}
}

func TestClusterModeWarning(t *testing.T) {
	s := Cluster{Nodes: []Node{{ID: 1, State: "up", StrictCluster: true}, {ID: 2, State: NoAnswer}}}
	if got := warningsOf(s.reportedFindings()); len(got) > 0 {
		t.Errorf("a node without an answer causes %q", got)
	}
	s.Nodes[1].State = "up"
	if got := warningsOf(s.reportedFindings()); len(got) != 1 || !strings.Contains(got[0], "strict on node 1 but not on node 2") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestRanges(t *testing.T) {
	if got := Ranges([]int{0, 1, 2, 5, 7, 8}); got != "0-2,5,7-8" {
		t.Error(got)
	}
}

func TestStatusWarnings(t *testing.T) {
	replica := Replica{Node: 2, Role: "follower", Applied: 5, Snapshot: 3, LogBytes: 400, Damaged: true}
	s := Cluster{Nodes: []Node{{ID: 1, State: "waiting"}, {ID: 2, State: "up", Damaged: true, Stuck: true},
		{ID: 4, State: "up", Forgetful: true, Forgotten: []uint64{1, 3}}, {ID: 5, State: "up", Forgetful: true}}}
	for p := range 4 {
		s.Partitions = append(s.Partitions, Partition{Partition: p, Leader: 1, Replicas: []Replica{replica}})
	}
	s.Partitions[2].Leader = 0
	s.Partitions[2].Replicas[0] = Replica{Node: 3, Role: "stopped", Stopped: "it has gone astray"}
	s.Warnings = slices.Sorted(slices.Values(warningsOf(s.reportedFindings())))
	want := []string{
		"node 1 is waiting for other nodes to confirm",
		"node 2 started with a damaged journal",
		"node 2, partitions 0-1,3: damaged, and cannot vote",
		"node 2: its disk is not responding",
		"node 3, partition 2: replica stopped: it has gone astray",
		"node 4: its record of other nodes' disks is damaged, so it would not notice if nodes 1,3 restarted with a different disk",
		"node 5: its record of other nodes' disks is damaged, but nothing essential was lost",
		"partition 2: no leader among the reachable replicas",
	}
	if len(s.Warnings) != len(want) {
		t.Fatalf("the warnings are %q", s.Warnings)
	}
	for i, text := range want {
		if !strings.HasPrefix(s.Warnings[i], text) {
			t.Errorf("warning %d is %q, not about %q", i+1, s.Warnings[i], text)
		}
	}
}

func TestStrictModeIsSuggestedToClusterClientsOfSeveralPartitions(t *testing.T) {
	for _, c := range []struct {
		node       Node
		partitions int
		want       bool
	}{
		{Node{HasClusterClients: true}, 16, true},
		{Node{HasClusterClients: true}, 1, false},
		{Node{HasClusterClients: true, StrictCluster: true}, 16, false},
		{Node{}, 16, false},
	} {
		s := Cluster{Nodes: []Node{c.node, c.node}, Partitions: make([]Partition, c.partitions)}
		if notes := strings.Join(s.PartitionNotes(), "\n"); strings.Contains(notes, "--cluster-mode strict") != c.want {
			t.Errorf("%+v: the notes are %q", c, notes)
		}
	}
}
