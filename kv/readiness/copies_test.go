package readiness

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Node 9 starts, and should receive a replica of the dead node 3. Node 2 leads the directory group.
func TestWithheldReplicaIsNotAwaited(t *testing.T) {
	m := ring.Map{
		Epoch: 2, Replicas: 3, Settings: ring.Settings{Replicas: 3, Grace: time.Minute},
		Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3, Down: true, Downtime: time.Minute}, {ID: 4, State: ring.Draining}, {ID: 9}},
		Owners:  [][]ring.NodeID{{1, 2, 3}}, DirectoryOwners: []ring.NodeID{1, 2, 4},
	}
	for _, c := range []struct {
		withheld wire.Withheld
		ready    bool
	}{
		{wire.Withheld{Node: 9, Partitions: []int{0}}, true},
		{wire.Withheld{Node: 9, Partitions: []int{1}}, false},
		{wire.Withheld{Node: 1, Partitions: []int{0}}, true}, // only one of several destinations is listed
	} {
		s := wire.NodeStatus{ID: 9, Recovered: true, Hearings: []wire.Hearing{{Node: 1}}}
		var tracker Tracker
		var problems []string
		for range 2 {
			var answers []wire.NodeStatus
			for _, id := range tracker.Observe(s) {
				if id == 2 {
					answers = append(answers, wire.NodeStatus{ID: id, Withheld: []wire.Withheld{c.withheld}})
				}
			}
			problems = tracker.Problems(m, s, answers)
		}
		if (len(problems) == 0) != c.ready {
			t.Errorf("%+v: the problems are %q", c.withheld, problems)
		}
	}
}

// Node 9 starts beside node 3, which is down and within its grace period.
func TestEmptyNodeWaitsBesideANodeThatIsDown(t *testing.T) {
	down := ring.Map{
		Epoch: 2, Replicas: 3, Settings: ring.Settings{Replicas: 3, Grace: time.Minute},
		Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3, Down: true}, {ID: 9}},
		Owners:  [][]ring.NodeID{{1, 2, 3}}, DirectoryOwners: []ring.NodeID{1, 2, 3},
	}
	up, twoCopies := down, down
	up.Epoch, up.Members = 3, []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 9}}
	twoCopies.Replicas, twoCopies.Owners = 2, [][]ring.NodeID{{1, 3}}
	for _, c := range []struct {
		name           string
		maps           []ring.Map
		overdue, ready bool
	}{
		{"the member is down", []ring.Map{down}, true, false},
		{"the map does not show that yet", []ring.Map{up}, true, false},
		{"it has returned", []ring.Map{down, up}, false, true},
		{"the node was ready before", []ring.Map{up, down}, false, true},
		{"two copies", []ring.Map{twoCopies}, true, true},
	} {
		s := wire.NodeStatus{ID: 9, Recovered: true, Hearings: []wire.Hearing{{Node: 1}, {Node: 3, Overdue: c.overdue}}}
		var tracker Tracker
		var problems []string
		for _, m := range c.maps {
			tracker.Observe(s)
			problems = tracker.Problems(m, s, nil)
		}
		namesTheWay := strings.Contains(strings.Join(problems, ""), "node remove 3 --lost")
		if (len(problems) == 0) != c.ready || namesTheWay == c.ready || tracker.LacksOnlyCopies() == c.ready {
			t.Errorf("%s: the problems are %q", c.name, problems)
		}
	}
}
