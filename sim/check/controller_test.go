package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// A decisionTest is a directoryTest whose node 4 is active, and whose node 1 leads all groups.
type decisionTest struct {
	*directoryTest
	controller *check.Controller
	levels     *check.Levels
	rounds     uint64
}

func newDecisionTest() *decisionTest {
	s := &decisionTest{directoryTest: newDirectoryTest()}
	s.directoryTest.change(func(m *ring.Map) { m.Level, m.Members[3].State = store.FirstLevel, ring.Active })
	s.controller = check.NewController(s.Directory, s.detector, check.ControllerTimes{Down: time.Second})
	s.levels = check.NewLevels(s.Directory)
	s.controller.Started(1)
	s.MapAdopted(1, s.Map())
	for n := range check.Node(4) {
		s.levels.TakesPart(n + 1)
	}
	s.beat()
	return s
}

// round makes all nodes report that they are healthy. The function edit may change the answer of node 3.
func (s *decisionTest) round(edit func(*wire.NodeStatus)) {
	s.rounds++
	s.now += 100 * time.Millisecond
	s.controller.Asked(1, s.rounds)
	for n := range raft.ID(4) {
		replica := message.Status{Group: 1, Raft: raft.Status{ID: n + 1, Leader: 1}}
		if n == 0 {
			replica.Raft.Role = raft.Leader
		}
		status := wire.NodeStatus{ID: actors.NodeID(n + 1), Request: s.rounds, Recovered: true, Level: store.Level, Replicas: []message.Status{replica}}
		if n+1 == 3 {
			edit(&status)
		}
		s.controller.Answered(1, status)
		s.levels.Supports(n+1, status.Level)
	}
}

func (s *decisionTest) propose(steps directory.Steps) {
	steps.Epoch = s.Map().Epoch
	s.controller.StepsProposed(1, steps)
}

// raiseMap raises the map to the feature level of typed keys, and makes the given nodes store it.
func (s *decisionTest) raiseMap(stored ...check.Node) {
	before := s.Map()
	s.change(func(m *ring.Map) { m.Level = store.TypesLevel })
	s.levels.MapChanged(before, s.Map())
	for _, n := range stored {
		s.MapSealed(n, s.Map().Epoch)
	}
}

func (s *decisionTest) log(command []byte, level uint64) {
	s.levels.EntryCommitted(1, raft.Entry{Kind: raft.Command, Data: command}, level)
}

func TestDecisionChecks(t *testing.T) {
	type test = *decisionTest
	well := func(*wire.NodeStatus) {}
	stuck := func(s *wire.NodeStatus) { s.Stuck = true }
	damaged := func(s *wire.NodeStatus) { s.Replicas[0].Raft.Damaged = true }
	cutOff := func(s *wire.NodeStatus) { s.Hearings = []wire.Hearing{{Node: 2, Deaf: true}} }
	move := func(to ...ring.NodeID) directory.Steps { return directory.Steps{Moves: []ring.Move{{To: to}}} }
	down := directory.Steps{Members: []ring.Member{{ID: 3, Down: true}}}
	typed := store.Command{Ops: []store.Op{{Kind: store.PutExpiring, Key: []byte("k"), TTL: 1}}}.AppendTo(nil)
	raise := store.RaiseCommand(store.TypesLevel)
	for _, c := range []struct {
		name, check string // check is empty if the case must pass
		tell        func(test)
	}{
		{"one node for another", "", func(s test) { s.round(well); s.propose(move(1, 2, 4)) }},
		{"two nodes go", check.MovesOrderly, func(s test) { s.round(well); s.propose(move(1, 4)) }},
		{"a damaged replica goes", "", func(s test) { s.round(damaged); s.propose(move(1, 2, 4)) }},
		{"a damaged replica stays", check.CopiesKept, func(s test) { s.round(damaged); s.propose(move(1, 3, 4)) }},

		{"down at once", check.GraceKept, func(s test) { s.round(stuck); s.propose(down) }},
		{"down in time", "", func(s test) { s.round(stuck); s.beat(); s.round(stuck); s.propose(down) }},
		{"never down", check.AbsenceNoticed, func(s test) {
			for range 100 {
				s.round(stuck)
			}
		}},

		{"a fit leader", "", func(s test) { s.round(well); s.controller.TransferRequested(1, 1, 3) }},
		{"a damaged leader", check.LeadersFit, func(s test) { s.round(damaged); s.controller.TransferRequested(1, 1, 3) }},
		{"a leader that is cut off", check.LeadersFit, func(s test) { s.round(cutOff); s.controller.TransferRequested(1, 1, 3) }},

		{"all replicas", "", func(s test) { s.Settled() }},
		{"too few replicas", check.PlacedWell, func(s test) { s.change(func(m *ring.Map) { m.Settings.Replicas = 4 }); s.Settled() }},

		{"all support a level", "", func(s test) { s.round(well); s.levels.RiseProposed(store.Level) }},
		{"an older release", check.LevelsAgreed, func(s test) { s.round(func(n *wire.NodeStatus) { n.Level-- }); s.levels.RiseProposed(store.Level) }},
		{"a held level", check.LevelsAgreed, func(s test) { s.raiseMap(); s.levels.Holds(2, true); s.raiseMapAgain() }},
		{"a finished trial", "", func(s test) {
			s.raiseMap()
			s.levels.Holds(2, true)
			s.levels.Finished(s.Map().Epoch)
			s.raiseMapAgain()
		}},
		{"the first level is not held", "", func(s test) { s.levels.Holds(2, true); s.raiseMap() }},
		{"a map on all disks", "", func(s test) { s.raiseMap(1, 2, 3, 4); s.log(raise, 0); s.log(typed, store.TypesLevel) }},
		{"a disk without the map", check.LevelsAgreed, func(s test) { s.raiseMap(1, 2, 3); s.log(raise, 0) }},
		{"a command before its level", check.LevelsKept, func(s test) { s.raiseMap(); s.log(typed, 0) }},
		{"a request before its level", check.LevelsKept, func(s test) { s.levels.RequestSent(1, typed, false) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newDecisionTest()
			c.tell(s)
			other := func(v check.Violation) bool { return v.Check != c.check }
			if (c.check != "" && len(s.found) == 0) || slices.ContainsFunc(s.found, other) {
				t.Errorf("want %q, found %v", c.check, s.found)
			}
		})
	}
}

// raiseMapAgain raises the map by one feature level.
func (s *decisionTest) raiseMapAgain() {
	before := s.Map()
	s.change(func(m *ring.Map) { m.Level++ })
	s.levels.MapChanged(before, s.Map())
}
