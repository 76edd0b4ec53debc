package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// A directoryTest is a cluster in its second epoch. Nodes 1 to 3 hold its one partition and its directory group; node 4
// is drained.
type directoryTest struct {
	*check.Directory
	consensusTest
	protocol *check.Protocol
	detector *check.Detector
	now      time.Duration
}

const grace = time.Minute

func newDirectoryTest() *directoryTest {
	s, owners := &directoryTest{}, []ring.NodeID{1, 2, 3}
	s.Consensus = check.NewConsensus(func() time.Duration { return s.now }, func(v check.Violation) { s.found = append(s.found, v) })
	s.AddGroup(1, []check.Node{1, 2, 3})
	s.AddGroup(check.DirectoryGroup, []check.Node{1, 2, 3})
	s.Directory = check.NewDirectory(s.Consensus, ring.Map{
		Epoch: 1, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, State: ring.Draining}},
		Owners: [][]ring.NodeID{owners}, Founders: [][]ring.NodeID{owners}, DirectoryOwners: owners, DirectoryFounders: owners,
		Replicas: 3, Settings: ring.Settings{Replicas: 3, Grace: grace},
	})
	s.protocol = check.NewProtocol(s.Consensus, time.Second)
	s.detector = check.NewDetector(s.Directory, s.protocol)
	for n := range check.Node(4) {
		s.protocol.NodeUp(n+1, true)
	}
	s.change(func(*ring.Map) {})
	return s
}

// change commits the next map.
func (s *directoryTest) change(edit func(*ring.Map)) {
	m := s.Map()
	m.Epoch, m.Members = m.Epoch+1, slices.Clone(m.Members)
	edit(&m)
	s.MapCommitted(m)
}

func (s *directoryTest) down(n int, downtime time.Duration) {
	s.change(func(m *ring.Map) { m.Members[n-1].Down, m.Members[n-1].Downtime = true, downtime })
}

func (s *directoryTest) move(to ...ring.NodeID) {
	s.change(func(m *ring.Map) { m.Moves = []ring.Move{{To: to, Epoch: m.Epoch}} })
}

func (s *directoryTest) settle() {
	s.change(func(m *ring.Map) { m.Owners, m.Moves = [][]ring.NodeID{m.Moves[0].To}, nil })
}

// addFourth appends a configuration of nodes 1 to 4 to the given disks, after the entry of commitA.
func (s *directoryTest) addFourth(disks ...check.Node) raft.Entry {
	e := entry(2, 5, string(raft.Configuration{Voters: []raft.ID{1, 2, 3, 4}, Epoch: s.Map().Epoch}.AppendTo(nil)))
	e.Kind = raft.Membership
	for _, n := range disks {
		s.sync(n, vote(5, 1), entry(1, 5, "a"), e)
	}
	return e
}

// beat lets ten seconds pass. All heartbeats arrive, except that the given nodes get none from node 3.
func (s *directoryTest) beat(missing ...check.Node) {
	for range 100 {
		s.now += 100 * time.Millisecond
		for link := range check.Node(16) {
			if to, from := 1+link/4, 1+link%4; from != 3 || !slices.Contains(missing, to) {
				s.detector.HeartbeatReceived(to, from)
			}
		}
		s.detector.Tick()
	}
}

// accuse proposes to mark node 3 down.
func (s *directoryTest) accuse(downtime time.Duration) {
	s.detector.StepsProposed(directory.Steps{Epoch: s.Map().Epoch, Members: []ring.Member{{ID: 3, Down: true, Downtime: downtime}}})
}

func TestDirectoryChecks(t *testing.T) {
	type test = *directoryTest
	moveOn := func(disks ...check.Node) func(test) {
		return func(s test) { s.commitA(); s.move(1, 2, 3, 4); s.addFourth(disks...); s.settle() }
	}
	beginWith := func(voters ...raft.ID) func(test) {
		return func(s test) {
			s.Directory.StatusReported(1, raft.Status{ID: 4, Configuration: raft.Configuration{Voters: voters}})
		}
	}
	for _, c := range []struct {
		name, check string // check is empty if the case must pass
		tell        func(test)
	}{
		{"the same map again", "", func(s test) { s.MapCommitted(s.Map()); s.MapAdopted(1, s.Map()) }},
		{"a change without an epoch", check.OneMap, func(s test) { s.change(func(m *ring.Map) { m.Epoch, m.Name = 2, "x" }) }},
		{"a map of a node's own", check.OneMap, func(s test) { m := s.Map(); m.Name = "x"; s.MapAdopted(1, m) }},

		{"an older map", check.EpochsAscend, func(s test) { s.MapAdopted(1, s.Map()); s.MapAdopted(1, ring.Map{Epoch: 1}) }},
		{"a crash before the seal", "", func(s test) { s.MapAdopted(1, s.Map()); s.Started(1, ring.Map{Epoch: 1}) }},
		{"a sealed map is gone", check.EpochsAscend, func(s test) { s.MapSealed(1, 2); s.Started(1, ring.Map{Epoch: 1}) }},

		{"the id of a member", check.IDsOnce, func(s test) { s.change(func(m *ring.Map) { m.Members[3].Nonce = 7 }) }},
		{"the id of a former member", check.IDsOnce, func(s test) {
			s.change(func(m *ring.Map) { m.Members = m.Members[:3] })
			s.change(func(m *ring.Map) { m.Members = append(m.Members, ring.Member{ID: 4}) })
		}},

		{"other founders", check.FoundersStay, func(s test) { s.change(func(m *ring.Map) { m.DirectoryFounders = []ring.NodeID{4} }) }},
		{"no first voters", "", beginWith()},
		{"other first voters", check.FoundersStay, beginWith(1, 2, 4)},

		{"a move ends on a quorum", "", moveOn(1, 2, 4)},
		{"a move ends on half of the disks", check.HoldersKnown, moveOn(1, 4)},
		{"a move ends without the copy", check.CopiesKept, moveOn(1, 2, 3)},
		{"a member without a move", check.HoldersKnown, func(s test) {
			s.commitA()
			s.Applied(1, 1, s.addFourth(1, 2, 3), 1)
			s.MembersChanged(1)
		}},

		{"a copy is dropped", check.CopiesKept, func(s test) { s.move(1, 2) }},
		{"a copy is dropped for a lower factor", "", func(s test) { s.change(func(m *ring.Map) { m.Replicas = 2 }); s.move(1, 2) }},
		{"a dead copy is dropped", "", func(s test) { s.down(3, grace); s.move(1, 2) }},
		{"a copy moves to a node that is down", check.CopiesKept, func(s test) { s.down(4, 0); s.move(1, 2, 4) }},
		{"a copy moves within the grace", check.GraceKept, func(s test) { s.down(3, grace-1); s.move(1, 2, 4) }},

		{"one witness", check.WitnessesNeeded, func(s test) { s.beat(1); s.accuse(0) }},
		{"two witnesses", "", func(s test) { s.beat(1, 2); s.accuse(10 * time.Second) }},
		{"a stuck disk", "", func(s test) { s.beat(); s.detector.Unfit(3); s.accuse(0) }},
		{"downtime jumps", check.GraceKept, func(s test) { s.beat(); s.beat(1, 2); s.accuse(20 * time.Second) }},
		{"downtime begins anew", check.GraceKept, func(s test) { s.protocol.NodeDown(3); s.beat(); s.down(3, grace/2); s.accuse(0) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newDirectoryTest()
			c.tell(s)
			other := func(v check.Violation) bool { return v.Check != c.check }
			if (c.check != "" && len(s.found) == 0) || slices.ContainsFunc(s.found, other) {
				t.Errorf("want %q, found %v", c.check, s.found)
			}
		})
	}
}
