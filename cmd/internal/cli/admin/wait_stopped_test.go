package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Each word describes a partition's replicas on nodes 1 to 3: a leader, a follower, or a stopped or damaged replica.
func TestRestartableDespiteStops(t *testing.T) {
	for partitions, want := range map[string]string{
		"lff lff": "[]",
		"ssf lff": "[1 2 3]",
		"lfs lff": "[3]",
		"lfs sss": "[3]",
		"lfs lsf": "[]",
		"sss lfd": "[]",
		"sss fff": "[]",
	} {
		m := ring.Map{Replicas: 3, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, Owners: [][]ring.NodeID{{1, 2, 3}, {1, 2, 3}}}
		v := status.View{Answers: map[ring.NodeID]wire.NodeStatus{}}.WithMap(m)
		for i, member := range m.Members {
			s := wire.NodeStatus{Recovered: true}
			for p, word := range strings.Fields(partitions) {
				r := message.Status{Group: wire.Group(p), Raft: raft.Status{Role: raft.Follower, Damaged: word[i] == 'd'}}
				switch word[i] {
				case 'l':
					r.Raft.Role = raft.Leader
				case 's':
					r.Stopped = "it panicked"
				}
				s.Replicas = append(s.Replicas, r)
			}
			v.Answers[member.ID] = s
		}
		if got := fmt.Sprint(RestartableDespiteStops(v)); got != want {
			t.Errorf("%s: got %s, want %s", partitions, got, want)
		}
	}
}
