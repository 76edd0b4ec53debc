package controller

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// The lost replica of partition 0 fits on node 5 only after partition 1 has moved from there to the empty node 6.
func TestPredictionKnowsTheLimitOfOptionalMoves(t *testing.T) {
	m := newModelOf(t, 2, slices.Repeat([]string{"a"}, 7)...).m
	m.Members[6].Down, m.Members[6].Downtime = true, grace
	m.Owners = [][]ring.NodeID{{1, 2, 7}, {3, 4, 5}}
	goal := m
	goal.Owners = [][]ring.NodeID{{1, 2, 5}, {3, 4, 6}}
	for size, want := range map[uint64]int{890: 0, 910: 1} {
		answers, sizes := map[ring.NodeID]wire.NodeStatus{}, []uint64{670, size}
		for _, member := range m.Members[:6] {
			s := wire.NodeStatus{Recovered: true, MaxMemory: capacity}
			for _, p := range m.PartitionsOf(member.ID) {
				replica := message.Status{Group: wire.Group(p)}
				replica.Summary.MemoryBytes = sizes[p]
				s.Replicas = append(s.Replicas, replica)
			}
			answers[member.ID] = s
		}
		if got := PredictWithheld(m, goal, answers); got.count() != want {
			t.Errorf("with %d bytes in partition 1, the prediction withholds %+v, want %d replicas", size, got, want)
		}
	}
}
