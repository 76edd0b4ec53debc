package failover

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestSuccessorIsTheLeaderUnlessItShouldLeadLast(t *testing.T) {
	for _, test := range []struct {
		second, leader ring.Member
		want           ring.NodeID
	}{
		{want: 3},
		{leader: ring.Member{Avoided: true}, want: 2},
		{leader: ring.Member{SlowDisk: true}, want: 2},
		{second: ring.Member{Down: true}, leader: ring.Member{Avoided: true}, want: 3},
	} {
		v := View{Master: ring.Member{ID: 1}}
		v.Members, v.Owners, v.Leaders = []ring.Member{{}, test.second, test.leader}, [][]ring.NodeID{{1, 2, 3}}, []ring.NodeID{3}
		for i := range v.Members {
			v.Members[i].ID, v.Members[i].Standalone = ring.NodeID(i+1), "node:6379"
		}
		if next, _ := NewJudge(t.Context(), 1, nil).Successor(v); next.ID != test.want {
			t.Errorf("%+v: the successor is node %d", test, next.ID)
		}
	}
}
