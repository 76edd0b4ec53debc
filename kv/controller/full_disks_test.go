package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

type diskStates map[ring.NodeID]wire.DiskState

// runWithDisks lets time pass while the nodes report the given states.
func (w *model) runWithDisks(d time.Duration, states diskStates) {
	w.alter = func(s *wire.NodeStatus) { s.Disk.State = states[ring.NodeID(s.ID)] }
	w.deliver(wire.StatusRequest{})
	w.run(d + time.Second/10) // the map of the last round must arrive before the next alert
}

func (w *model) wantLeftBehind(when string, want ...ring.NodeID) {
	w.t.Helper()
	var got []ring.NodeID
	for _, member := range w.m.Members {
		if member.LeftBehind {
			got = append(got, member.ID)
		}
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%s: nodes %v are left behind, want %v", when, got, want)
	}
}

func TestNodeWithFullDiskLosesItsRolesAndThenItsReplicas(t *testing.T) {
	w := newModelOf(t, 8, "", "", "", "", "")
	full := w.m.Owners[0][0]
	held := w.m.Held()[full]
	w.command(directory.Command{Kind: directory.Avoid, Nodes: w.m.Owners[0][1:]})
	w.runWithDisks(grace, diskStates{full: wire.DiskFull})
	for p, g := range w.groups {
		if ring.NodeID(g.Leader) == full {
			t.Errorf("it still leads %s", ring.GroupName(p))
		}
	}
	if w.copies > 0 {
		t.Errorf("%d replicas were rebuilt within the grace period", w.copies)
	}
	w.run(grace / 2)
	if left := w.m.Held()[full]; left > 0 {
		t.Errorf("it holds %d replicas after the grace period: %v", left, w.waits)
	}
	w.runWithDisks(grace/2, nil)
	if got := w.m.Held()[full]; got != held {
		t.Errorf("it holds %d replicas after space has returned, want %d", got, held)
	}
}

func TestDiskStatesThatLeaveANodeBehind(t *testing.T) {
	const low, full = wire.DiskLow, wire.DiskFull
	w := newModelOf(t, 1, "", "", "")
	for _, step := range []struct {
		name    string
		seconds time.Duration
		states  diskStates
		want    []ring.NodeID
	}{
		{"full for a moment", 3, diskStates{1: full}, nil},
		{"another disk is nearly full", 20, diskStates{1: full, 2: low}, nil},
		{"the others have ample space", 2, diskStates{1: full}, []ring.NodeID{1}},
		{"the others fill later", 20, diskStates{1: full, 2: low, 3: low}, []ring.NodeID{1}},
		{"all are full", 2, diskStates{1: full, 2: full, 3: full}, nil},
		{"the others recover", 2, diskStates{1: full}, []ring.NodeID{1}},
		{"a little space returns", 20, diskStates{1: low}, []ring.NodeID{1}},
		{"that space lasts", 20, diskStates{1: low}, nil},
		{"full again", 4, diskStates{1: full}, nil},
		{"a compaction frees a little", 2, diskStates{1: low}, nil},
		{"that space is taken", 3, diskStates{1: full}, []ring.NodeID{1}},
		{"ample space returns", 7, nil, nil},
		{"exhausted beside one nearly full disk", 7, diskStates{1: wire.DiskExhausted, 2: low}, []ring.NodeID{1}},
	} {
		w.runWithDisks(step.seconds*time.Second, step.states)
		w.wantLeftBehind(step.name, step.want...)
	}
}

func TestOwnersOfALargePartitionFillTogether(t *testing.T) {
	w := newModelOf(t, 16, "", "", "", "", "", "", "")
	owners := w.m.Owners[0]
	w.runWithDisks(grace/2, diskStates{owners[0]: wire.DiskFull, owners[1]: wire.DiskLow, owners[2]: wire.DiskLow})
	w.wantLeftBehind("the other nodes have ample space")

	report := w.alter
	w.alter = func(s *wire.NodeStatus) {
		report(s)
		if ring.NodeID(s.ID) == owners[2] {
			*s = wire.NodeStatus{ID: s.ID, Request: s.Request}
		}
	}
	w.run(grace / 4)
	w.wantLeftBehind("an owner restarts")
	w.controller.nodes[owners[2]].space = diskHistory{}
	w.run(grace / 4)
	w.wantLeftBehind("a new controller has not seen that owner")
}

func TestNodeStaysLeftBehindUntilItHasCaughtUp(t *testing.T) {
	w := newModelOf(t, 1, "", "", "")
	w.runWithDisks(grace/2, diskStates{2: wire.DiskFull})
	w.alter = func(s *wire.NodeStatus) {
		if s.ID != 2 {
			s.Replicas[0].Raft.Commit = 2048
		}
	}
	w.run(grace / 2)
	w.wantLeftBehind("while it catches up", 2)
}

func TestNodeThatIsLeftBehindLimitsNoChangeOfTheCount(t *testing.T) {
	w := newModelOf(t, 4, "", "", "")
	answers := map[ring.NodeID]wire.NodeStatus{2: {Disk: wire.DiskStatus{State: wire.DiskFull}}}
	if len(ResizeShortages(w.m, 1, answers)) == 0 {
		t.Error("a full disk has space for fewer partitions")
	}
	w.runWithDisks(grace/2, diskStates{2: wire.DiskFull})
	if shortages := ResizeShortages(w.m, 1, answers); len(shortages) > 0 {
		t.Errorf("once it is left behind: %v", shortages)
	}
}

func TestExhaustedNodeLeadsNothingEvenIfDisksFillTogether(t *testing.T) {
	w := newModelOf(t, 4, "", "", "")
	w.runWithDisks(grace/2, diskStates{1: wire.DiskExhausted, 2: wire.DiskLow, 3: wire.DiskLow})
	w.wantLeftBehind("all disks are nearly full")
	for p := range w.m.Owners {
		if w.groups[p].Leader == 1 {
			t.Errorf("it still leads partition %d", p)
		}
	}
}

// The first death shrinks the directory group to one node per zone, just when the second node dies. The group's replicas on
// the full disks look healthy, because it has few entries.
func TestDirectoryGroupKeepsItsLiveReplicasWhenTwoDisksFill(t *testing.T) {
	for delay := Default().Debounce + time.Second/20; delay <= 2*Default().Debounce; delay += time.Second / 10 {
		w := newModelOf(t, 5, "a", "b", "c", "a", "b")
		isDead := func(id ring.NodeID) bool { return w.m.Dead(w.m.Members[id-1]) }
		w.inspect = func(before ring.Map) {
			move, moves := w.m.Move(ring.Directory)
			if _, moved := before.Move(ring.Directory); moved || !moves {
				return
			}
			if isDead(1) && !before.Dead(before.Members[0]) {
				t.Errorf("delay %v: the move to %d follows a goal that the second death has outdated", delay, move.To)
			}
			if slices.ContainsFunc(move.To, isDead) && !isDead(ring.Without(w.m.DirectoryOwners, move.To)[0]) {
				t.Errorf("delay %v: the move from %d to %d drops a live node and keeps a dead node", delay, w.m.DirectoryOwners, move.To)
			}
		}
		w.runWithDisks(delay, diskStates{4: wire.DiskFull})
		w.runWithDisks(2*grace, diskStates{4: wire.DiskFull, 1: wire.DiskFull})
		if !isDead(1) || !isDead(4) {
			t.Fatalf("delay %v: the nodes did not die", delay)
		}
	}
}
