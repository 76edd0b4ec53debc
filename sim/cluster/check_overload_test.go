package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestOnlyABusyDistantLeaderExcusesRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		uncommitted int
		leader      raft.ID
		applied     raft.Index // between the two refusals
		later       time.Duration
		want        bool
	}{
		"saturated":           {228, 1, 2, 0, true},
		"no progress":         {228, 1, 0, 0, false},
		"near leader":         {228, 2, 2, 0, false},
		"larger limit":        {saturatingBytes, 1, 2, 0, false},
		"refusals have ended": {228, 1, 2, overloadMemory + time.Second, false},
	} {
		r := elasticRun(t, plan.FromMembers, "")
		r.build(nil)
		r.plan.Limits.Uncommitted = c.uncommitted
		r.plan.Absent = []plan.Absence{{Node: 1, Kind: plan.Distant, From: 1}}
		watch, from := r.monitor.overload, actors.Ref{Node: actors.NodeID(c.leader)}
		watch.noteRefusal(from, r.clients[0], message.Response{Leader: c.leader, Position: 10})
		watch.noteRefusal(from, r.clients[0], message.Response{Leader: c.leader, Position: 10 + c.applied})
		r.world.Run(c.later)
		if got := watch.isOvertaken(r.clients[0]); got != c.want {
			t.Errorf("%s: excused is %v", name, got)
		}
	}
}

func TestFalseOverloadIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		refused     bool
		uncommitted int
		found       bool
	}{
		"no refusal":               {false, 100, true},
		"refusal without a limit":  {true, 0, true},
		"refusal at a small limit": {true, 100, false},
	} {
		r := elasticRun(t, plan.FromMembers, "")
		r.plan.Limits.Uncommitted = c.uncommitted
		r.build(nil)
		client, watch := r.clients[0].Node, r.monitor.overload
		if c.refused {
			watch.refusedAt[client] = r.world.Now()
		}
		watch.failed(client, &router.Call{Err: &router.Error{Code: router.Overloaded, Err: errors.New("no room")}})
		if found := len(r.violations) == 1 && r.violations[0].Check == check.OverloadIsReal; found != c.found {
			t.Errorf("%s: found %v", name, r.violations)
		}
	}
}
