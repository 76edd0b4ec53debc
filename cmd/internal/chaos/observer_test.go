package chaos

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestAvailabilityIsExpectedAgainAfterAChangeOfMembers(t *testing.T) {
	r := &run{Config: Config{Plan: plan.Plan{Cluster: plan.Cluster{Nodes: 4, Replication: 3}}}, began: time.Now()}
	m := ring.Map{}
	for i, address := range []string{"a", "b", "c", "d"} {
		id := ring.NodeID(i + 1)
		r.nodes, m.Members = append(r.nodes, &node{id: id, machine: &machine{redis: address}}), append(m.Members, ring.Member{ID: id})
	}
	for second := range 20 {
		m.Owners = [][]ring.NodeID{{1, 2, 3}}
		if second >= 10 {
			m.Owners = [][]ring.NodeID{{1, 2, 4}}
		}
		if second == 2 {
			r.nodes[2].fate = lost
		}
		r.view = view{status.View{}.WithMap(m), r.began.Add(time.Duration(second) * time.Second)}
		r.samples = append(r.samples, r.sample())
	}
	strike := func(kind plan.FaultKind, id ring.NodeID, at time.Duration) *Fault {
		return &Fault{Strike: plan.Strike{Kind: kind}, Node: id, Outcome: Injected, From: at, Until: at + 2*time.Second}
	}
	r.faults = []*Fault{strike(plan.Remove, 3, 2*time.Second), strike(plan.Crash, 1, 5*time.Second), strike(plan.Crash, 1, 15*time.Second)}
	if faults := r.describeFaults(); faults.LeaveMajority(6*time.Second) || !faults.LeaveMajority(16*time.Second) {
		t.Errorf("a crash must cost the majority only until the lost node is replaced; the faults are %+v", faults)
	}
}
