package status

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

func TestLeaderThatNeedsFarVoter(t *testing.T) {
	for _, test := range []struct {
		name        string
		roundTrip   time.Duration // between the leader and node 2
		third       func(*scene)
		unavailable bool
	}{
		{"near majority", 3 * time.Second, func(*scene) {}, false},
		{"slow majority", time.Second, func(s *scene) { s.cut(1, 3) }, false},
		{"cut", 3 * time.Second, func(s *scene) { s.cut(1, 3) }, true},
		{"stuck disk", 3 * time.Second, func(s *scene) { s.Stuck = s.ID == 3 }, true},
	} {
		v := Observe(t.Context(), scripted{script: func(s *scene) {
			s.Replicas[0].Raft.Configuration.Voters = []raft.ID{1, 2, 3}
			s.hearing(1, 2).RoundTrip = test.roundTrip
			test.third(s)
		}})
		if got := Summarize(v).Partitions[0].Unavailable; got != test.unavailable {
			t.Errorf("%s: unavailable is %v", test.name, got)
		}
	}
}

func TestLeaderBetweenLinkFailures(t *testing.T) {
	for _, test := range []struct {
		name        string
		outage      time.Duration
		flapping    []actors.NodeID
		unavailable bool
	}{
		{"lasting leader", 0, []actors.NodeID{2, 3}, false},
		{"short election", time.Second, []actors.NodeID{2, 3}, false},
		{"reliable majority", time.Minute, []actors.NodeID{3}, false},
		{"unreliable majority", time.Minute, []actors.NodeID{2, 3}, true},
	} {
		v := Observe(t.Context(), scripted{script: func(s *scene) {
			s.Replicas[0].Raft.Configuration.Voters, s.Replicas[0].Outage = []raft.ID{1, 2, 3}, test.outage
			for _, id := range test.flapping {
				s.hearing(1, id).Flapping = true
			}
		}})
		if got := Summarize(v).Partitions[0].Unavailable; got != test.unavailable {
			t.Errorf("%s: unavailable is %v", test.name, got)
		}
	}
}
