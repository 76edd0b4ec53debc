package failover

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// fixedStatuses holds the statuses of the nodes that answer.
type fixedStatuses map[actors.NodeID]wire.NodeStatus

func (f fixedStatuses) Status(_ context.Context, node actors.NodeID) (wire.NodeStatus, error) {
	if status, answers := f[node]; answers {
		return status, nil
	}
	return wire.NodeStatus{}, errors.New("no answer")
}

// Node 1 is the master of five nodes, and reaches only node 2.
func TestCutOffMasterResignsOnlyForAFitNeighbor(t *testing.T) {
	var m wire.ClusterMap
	m.Owners, m.DirectoryOwners = [][]ring.NodeID{{1, 2, 3, 4, 5}}, []ring.NodeID{1, 2, 3}
	for _, id := range m.Owners[0] {
		m.Members = append(m.Members, ring.Member{ID: id, State: ring.Active, Standalone: "node:6379"})
	}
	for _, test := range []struct {
		name     string
		hearings []wire.Hearing // the neighbor's broken links
		resigns  bool
	}{
		{name: "the neighbor reaches all nodes", resigns: true},
		{name: "the neighbor is cut off too", hearings: []wire.Hearing{{Node: 3, Deaf: true}, {Node: 4, Deaf: true}, {Node: 5, Deaf: true}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := NewJudge(t.Context(), 1, fixedStatuses{2: {ID: 2, Recovered: true, Hearings: test.hearings}})
			j.SetService(router.Service{CutOff: true, Unreachable: []actors.NodeID{3, 4, 5}})
			if j.View(m, m.Members[0]).NeedsNewMaster() {
				t.Errorf("%s: the master resigns before the neighbor could notice the same fault", test.name)
			}
			time.Sleep(witnessLag)
			v := j.View(m, m.Members[0])
			next, chosen := j.Successor(v)
			if v.NeedsNewMaster() != test.resigns || chosen != test.resigns || (chosen && next.ID != 2) {
				t.Errorf("%s: a new master is needed: %t; the successor is node %d", test.name, v.NeedsNewMaster(), next.ID)
			}
		})
	}
}
