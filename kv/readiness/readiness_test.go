package readiness

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Node 9 has just joined, and all the replicas that the map assigns to it have caught up.
func TestNewNode(t *testing.T) {
	type (
		ids     = []ring.NodeID
		members = []ring.Member
	)
	const grace = time.Minute
	const awaited = "partition 0: under-replicated until this node has received its replica"
	plain, successor := ring.Member{ID: 9}, ring.Member{ID: 9, Token: 3, Replaces: 3}
	lost := ring.Member{ID: 3, State: ring.Removing, Down: true}
	for _, c := range []struct {
		name              string
		members           members // in addition to node 1
		owners, directory ids
		want              string
	}{
		{"second node", members{plain}, ids{1}, ids{1}, ""},
		{"third node", members{{ID: 2}, plain}, ids{1, 2}, ids{1, 2, 9}, awaited},
		{"third node, directory group", members{{ID: 2}, plain}, ids{1, 2, 9}, ids{1, 2}, "the directory group: under-replicated"},
		{"third node with its replicas", members{{ID: 2}, plain}, ids{1, 2, 9}, ids{1, 2, 9}, ""},
		{"fourth node", members{{ID: 2}, {ID: 3}, plain}, ids{1, 2, 3}, ids{1, 2, 3}, ""},
		{"beside a node that is down", members{{ID: 2}, {ID: 3, Down: true}, plain}, ids{1, 2, 3}, ids{1, 2, 3}, "partition 0: node 3 is down"},
		{"beside a dead node", members{{ID: 2}, {ID: 3, Down: true, Downtime: grace}, plain}, ids{1, 2, 3}, ids{1, 2, 9}, awaited},
		{"for a lost node", members{{ID: 2}, lost, successor}, ids{1, 2, 3}, ids{1, 2, 9}, "the node is replacing node 3"},
		{"for a running node", members{{ID: 2}, {ID: 3, State: ring.Removing}, successor}, ids{1, 2, 9}, ids{1, 2, 3}, "the node is replacing node 3"},
		{"for a node that is then drained", members{{ID: 2}, {ID: 3, State: ring.Draining}, successor}, ids{1, 2, 9}, ids{1, 2, 3}, "the node is replacing node 3"},
		{"drained while it replaces", members{{ID: 2}, lost, {ID: 4}, {ID: 9, Token: 3, Replaces: 3, State: ring.Draining}}, ids{1, 2, 3}, ids{1, 2, 4}, "the node is replacing node 3"},
		{"replacement failed", members{{ID: 2}, {ID: 3}, {ID: 9, Token: 3, Replaces: 3, State: ring.Removing}}, ids{1, 2, 3}, ids{1, 2, 3}, ""},
		{"for a lost successor", members{{ID: 2}, lost, {ID: 9, Token: 3}}, ids{1, 2, 3}, ids{1, 2, 9}, "the node is replacing node 3"},
		{"for a node that was dropped first", members{{ID: 2}, {ID: 9, Token: 3}}, ids{1, 2}, ids{1, 2, 9}, awaited},
		{"replacement complete", members{{ID: 2}, lost, successor}, ids{1, 2, 9}, ids{1, 2, 9}, ""},
		{"replacement cancelled", members{{ID: 2}, {ID: 3}, {ID: 9, Token: 3}}, ids{1, 2, 3}, ids{1, 2, 3}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := ring.Map{
				Epoch: 2, Members: append(members{{ID: 1}}, c.members...), Owners: [][]ring.NodeID{c.owners}, DirectoryOwners: c.directory,
				Replicas: min(3, len(c.members)+1), Settings: ring.Settings{Replicas: 3, Grace: grace},
			}
			s := wire.NodeStatus{ID: 9, Recovered: true, Hearings: []wire.Hearing{{Node: 1}}}
			leading := raft.Status{Role: raft.Leader, Leader: 9, Last: 5, Delivered: 5, Durable: 5}
			if m.Owns(9, 0) {
				s.Replicas = []message.Status{{Group: wire.Group(0), Raft: leading}}
			}
			if m.Owns(9, ring.Directory) {
				s.Directory = message.Status{Group: wire.DirectoryGroup, Raft: leading}
			}
			var tracker Tracker
			tracker.Observe(s)
			got := strings.Join(tracker.Problems(m, s, nil), "; ")
			if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
				t.Errorf("problems: %q, want %q", got, c.want)
			}
			s.CaughtUp = true
			tracker.Observe(s)
			if got := tracker.Problems(m, s, nil); len(got) > 0 {
				t.Errorf("a node that was ready has the problems %q", got)
			}
		})
	}
}

// A node is not ready while the only replica of a partition is loading. A broken replica does not keep it unready.
func TestOnlyReplica(t *testing.T) {
	m := ring.Map{Members: []ring.Member{{ID: 1}}, Owners: [][]ring.NodeID{{1}}, Replicas: 1}
	for stopped, want := range map[string]string{
		message.Restoring: "partition 0: the replica is not running: its snapshot is being restored",
		"it is broken":    "",
	} {
		s := wire.NodeStatus{ID: 1, Recovered: true, Replicas: []message.Status{{Group: wire.Group(0), Stopped: stopped}}}
		var tracker Tracker
		tracker.Observe(s)
		if got := strings.Join(tracker.Problems(m, s, nil), "; "); got != want {
			t.Errorf("%s: problems: %q, want %q", stopped, got, want)
		}
	}
}

// Partition 0 moves from node 3 to node 4. A replica that does not list itself as a voter may still be one.
func TestMovingReplica(t *testing.T) {
	m := ring.Map{
		Epoch: 9, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}, Replicas: 3,
		Owners: [][]ring.NodeID{{1, 2, 3}}, DirectoryOwners: []ring.NodeID{1, 2, 5},
		Moves: []ring.Move{{Partition: 0, To: []ring.NodeID{1, 2, 4}, Epoch: 9}},
	}
	learner := func(id raft.ID, epoch uint64) message.Status {
		return message.Status{Raft: raft.Status{Configuration: raft.Configuration{Voters: []raft.ID{1, 2}, Learners: []raft.ID{id}, Epoch: epoch}}}
	}
	damaged, restoring := message.Status{Raft: raft.Status{Damaged: true}}, message.Status{Stopped: message.Restoring}
	for _, c := range []struct {
		name     string
		node     actors.NodeID
		wasReady bool
		replica  message.Status
		want     string
	}{
		{"damaged source", 3, false, damaged, "is damaged"},
		{"damaged source on a node that was ready", 3, true, damaged, "is damaged"},
		{"restoring source", 3, false, restoring, "is not running"},
		{"source that missed its promotion by an earlier move", 3, false, learner(3, 5), "no leader is known"},
		{"source that no longer votes", 3, false, learner(3, 9), ""},
		{"damaged destination", 4, false, damaged, "is damaged"},
		{"restoring destination", 4, false, restoring, "is not running"},
		{"new destination on a node that was ready", 4, true, restoring, ""},
		{"destination that has not been added", 4, false, message.Status{}, ""},
		{"destination without a leader", 4, false, learner(4, 9), "no leader is known"},
		{"destination without a leader on a node that was ready", 4, true, learner(4, 9), ""},
	} {
		c.replica.Group = wire.Group(0)
		s := wire.NodeStatus{ID: c.node, Recovered: true, CaughtUp: c.wasReady, Replicas: []message.Status{c.replica}}
		var tracker Tracker
		tracker.Observe(s)
		got := strings.Join(tracker.Problems(m, s, nil), "; ")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: problems: %q, want %q", c.name, got, c.want)
		}
	}
}

// Node 4 has restarted while partition 0 is moving to it. According to its log it is a learner, but it may have missed
// its promotion to voter.
func TestDestinationAsksLeader(t *testing.T) {
	m := ring.Map{
		Epoch: 9, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, Replicas: 3,
		Owners: [][]ring.NodeID{{1, 2, 3}}, DirectoryOwners: []ring.NodeID{1, 2, 3},
		Moves: []ring.Move{{Partition: 0, To: []ring.NodeID{1, 2, 4}, Epoch: 9}},
	}
	learning := raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4}, Target: []raft.ID{1, 2, 4}, Epoch: 9}
	promoted := raft.Configuration{Voters: []raft.ID{1, 2, 4}, Outgoing: []raft.ID{1, 2, 3}, Epoch: 9}
	replica := func(s raft.Status) []message.Status { return []message.Status{{Group: wire.Group(0), Raft: s}} }
	lagging := replica(raft.Status{Leader: 1, Last: 5, Delivered: 5, Durable: 5, Configuration: learning})
	for _, c := range []struct {
		name     string
		replicas []message.Status
		atLeader raft.Configuration
		want     string
	}{
		{"still a learner", lagging, learning, ""},
		{"promoted", lagging, promoted, "partition 0: the replica has not caught up with its leader"},
		{"silent replica", nil, promoted, "partition 0: the replica is not responding"},
	} {
		s := wire.NodeStatus{ID: 4, Recovered: true, Replicas: c.replicas}
		leader := wire.NodeStatus{ID: 1, Replicas: replica(raft.Status{Role: raft.Leader, Last: 50, Configuration: c.atLeader})}
		var tracker Tracker
		tracker.Observe(s)
		if got := strings.Join(tracker.Problems(m, s, []wire.NodeStatus{leader}), "; "); got != c.want {
			t.Errorf("%s: problems: %q, want %q", c.name, got, c.want)
		}
	}
}

// A missing replica is excused once per map, because the map with its move may be on the way. A probe that is slower
// than the archive's reports sees a new epoch every time, and must still find the replica missing.
func TestMissingReplicaOnArchivedCluster(t *testing.T) {
	m := ring.Map{
		Epoch: 9, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, Replicas: 3,
		Owners: [][]ring.NodeID{{1, 2, 4}}, DirectoryOwners: []ring.NodeID{1, 2, 3},
	}
	s := wire.NodeStatus{ID: 4, Recovered: true, CaughtUp: true}
	var tracker Tracker
	for i, step := range []struct {
		archive, backup uint64
		ready           bool
	}{{15, 0, true}, {30, 0, false}, {45, 0, false}, {60, 1, true}, {75, 1, false}} {
		m.Epoch, m.LastArchive, m.LastBackup = m.Epoch+1, step.archive, step.backup
		tracker.Observe(s)
		if problems := tracker.Problems(m, s, nil); (len(problems) == 0) != step.ready {
			t.Errorf("probe %d: problems: %q", i, problems)
		}
	}
}

// A failed replacement leaves Replaces set on node 9. Whatever happens to the two nodes later, the stale field must
// never make node 9 ready earlier, and may delay it only until node 3 has no replicas left.
func TestFailedReplacement(t *testing.T) {
	ready := func(self, old ring.Member, owners ...ring.NodeID) bool {
		m := ring.Map{
			Epoch: 9, Members: []ring.Member{{ID: 1}, {ID: 2}, old, {ID: 4}, self}, Replicas: 3,
			Owners: [][]ring.NodeID{owners}, DirectoryOwners: owners, Settings: ring.Settings{Replicas: 3, Grace: time.Minute},
		}
		s := wire.NodeStatus{ID: 9, Recovered: true, Hearings: []wire.Hearing{{Node: 1}}}
		var tracker Tracker
		tracker.Observe(s)
		return len(tracker.Problems(m, s, nil)) == 0
	}
	states := []ring.State{ring.Active, ring.Draining, ring.Removing}
	for _, own := range states {
		stale, clean := ring.Member{ID: 9, Token: 3, Replaces: 3, State: own}, ring.Member{ID: 9, Token: 3, State: own}
		for _, state := range states {
			for _, down := range []bool{false, true} {
				old := ring.Member{ID: 3, State: state, Down: down}
				want := state == ring.Active && ready(clean, old, 1, 2, 3)
				if got := ready(stale, old, 1, 2, 3); got != want {
					t.Errorf("node 9 is %v, node 3 is %v (down: %t): ready is %t, want %t", own, state, down, got, want)
				}
				if !ready(stale, old, 1, 2, 4) {
					t.Errorf("node 9 is %v, node 3 is %v (down: %t) and empty: not ready", own, state, down)
				}
			}
		}
	}
}

// The directory replica counts even with the first map, because the other nodes may have started the directory group
// while this node was partitioned from them.
func TestDirectoryReplicaBeforeTheFirstMap(t *testing.T) {
	for want, replica := range map[string]message.Status{
		"":                           {},
		"the replica is damaged":     {Raft: raft.Status{Damaged: true}},
		"the replica is not running": {Stopped: "it has diverged"},
	} {
		m := ring.Map{
			Epoch: 1, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, Owners: [][]ring.NodeID{{2}}, DirectoryOwners: []ring.NodeID{1, 2, 3},
		}
		replica.Group = wire.DirectoryGroup
		s := wire.NodeStatus{ID: 1, Recovered: true, CaughtUp: true, Directory: replica}
		var tracker Tracker
		tracker.Observe(s)
		if got := strings.Join(tracker.Problems(m, s, nil), "; "); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("problems: %q, want %q", got, want)
		}
	}
}

// The node was down while the cluster grew, so its map still calls its only replica spare.
func TestGroupOfAGrowthHasToCatchUp(t *testing.T) {
	for _, resize := range []ring.Resize{{}, {Partitions: 2, From: 1}} {
		m := ring.Map{
			Epoch: 2, Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, Owners: [][]ring.NodeID{{1, 2, 3}, {2, 3, 4}},
			DirectoryOwners: []ring.NodeID{1, 2, 3}, Replicas: 3, Settings: ring.Settings{Replicas: 3, Grace: time.Minute}, Added: 1, Resize: resize,
		}
		replica := message.Status{Group: wire.Group(1), Raft: raft.Status{Vote: raft.Vote{Term: 1}, Last: 3}}
		s := wire.NodeStatus{ID: 4, Recovered: true, Hearings: []wire.Hearing{{Node: 1}}, Replicas: []message.Status{replica}}
		var tracker Tracker
		tracker.Observe(s)
		if problems := tracker.Problems(m, s, nil); (len(problems) > 0) != m.Resizing() {
			t.Errorf("with %+v, the problems are %q", resize, problems)
		}
	}
}

// A snapshot takes a replica past the index that its leader had at first, although the leader may be far ahead by then.
func TestVoterMustFollowTheLog(t *testing.T) {
	m := ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}}, Owners: [][]ring.NodeID{{1, 2}}, Replicas: 2}
	leader := wire.NodeStatus{ID: 1, Replicas: []message.Status{{Group: wire.Group(0), Raft: raft.Status{Role: raft.Leader, Last: 5}}}}
	var tracker Tracker
	for _, step := range []struct {
		stage message.CatchUpStage
		ready bool
	}{
		{message.ReplayingLog, false},
		{message.FetchingSnapshot, false},
		{message.FollowingLog, true},
		{message.FetchingSnapshot, true}, // a later catch-up
	} {
		replica := message.Status{Group: wire.Group(0), Raft: raft.Status{Leader: 1, Delivered: 9, Durable: 9}}
		replica.CatchUp.Stage = step.stage
		s := wire.NodeStatus{ID: 2, Recovered: true, Replicas: []message.Status{replica}}
		tracker.Observe(s)
		if got := tracker.Problems(m, s, []wire.NodeStatus{leader}); (len(got) == 0) != step.ready {
			t.Errorf("while %v: problems: %q, want ready: %t", step.stage, got, step.ready)
		}
	}
}
