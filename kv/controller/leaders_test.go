package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// newSmallModel returns a model with three nodes and one partition. Node 1 leads the partition and the directory group,
// and is the Sentinel master.
func newSmallModel(t *testing.T) *model {
	w := newModelOf(t, 1, "", "", "")
	w.groups[0].Leader, w.groups[ring.Directory].Leader = 1, 1
	w.order(directory.Lead, 1)
	w.run(time.Minute)
	w.transfers = 0
	return w
}

func (w *model) order(kind directory.Kind, nodes ...ring.NodeID) {
	w.command(directory.Command{Kind: kind, Nodes: nodes})
}

func (w *model) wantRoles(leader raft.ID, master ring.NodeID, transfers int) {
	w.t.Helper()
	if w.groups[0].Leader != leader || w.m.SentinelMaster != master || w.transfers != transfers {
		w.t.Fatalf("node %d leads and node %d is the master after %d transfers, want nodes %d and %d after %d",
			w.groups[0].Leader, w.m.SentinelMaster, w.transfers, leader, master, transfers)
	}
}

// cutLink makes two nodes report each other as silent.
func cutLink(a, b actors.NodeID) func(*wire.NodeStatus) {
	return func(s *wire.NodeStatus) {
		s.Hearings[a-1].Silent, s.Hearings[b-1].Silent = s.ID == b, s.ID == a
	}
}

func TestOnlyPartitionWithoutMasterKeepsAnyLeader(t *testing.T) {
	w := newModelOf(t, 1, "", "", "")
	last := raft.ID(w.m.Owners[0][2])
	w.groups[0].Leader = last
	w.run(time.Minute)
	w.wantRoles(last, 0, 0)
}

func TestLeadershipReachesMasterInTime(t *testing.T) {
	for age := time.Duration(0); age < 25*time.Second; age += time.Second { // time since the controller started
		w := newSmallModel(t)
		w.controller.stopTimer()
		w.controller = New(Default(), w.m)
		w.deliver(actors.Started{})
		w.run(age + time.Millisecond)
		w.groups[0].Leader = 2
		w.run(12 * time.Second)
		w.wantRoles(1, 1, 1)
	}
}

func TestMasterWithCutLinkDoesNotTakeOver(t *testing.T) {
	w := newSmallModel(t)
	w.alter, w.groups[0].Leader = cutLink(1, 3), 2
	w.deliver(Liveness{Node: 3, Silent: true})
	w.run(time.Minute)
	w.wantRoles(2, 1, 0)
}

func TestControllerMovesToMasterThatHearsLeader(t *testing.T) {
	w := newSmallModel(t)
	w.alter, w.groups[0].Leader = cutLink(1, 2), 2
	w.deliver(Liveness{Node: 2, Silent: true})
	w.order(directory.Lead, 3)
	w.run(3 * time.Second)
	if leader := w.groups[ring.Directory].Leader; leader != 3 {
		t.Errorf("node %d leads the directory group", leader)
	}
}

func TestTransfersToMasterBackOff(t *testing.T) {
	w := newSmallModel(t)
	w.unelectable = 2
	w.order(directory.Lead, 2)
	w.run(10 * time.Second)
	w.wantRoles(1, 2, 2)
	w.run(3 * time.Minute)
	w.wantRoles(1, 2, 6)
}

func TestSecondFailedTransferDoesNotShortenThePause(t *testing.T) {
	w := newSmallModel(t)
	w.order(directory.Lead, 2)
	w.run(time.Minute)
	w.unelectable, w.transfers = 2, 0
	w.order(directory.Avoid, 1, 3)
	w.run(time.Second)
	w.wantRoles(2, 2, 1) // the transfer of the directory group is under way
	w.groups[0].Leader = 3
	w.run(30 * time.Second)
	w.wantRoles(3, 2, 2)
}

func TestAvoidedNodeLeadsOnlyIfNoOtherCan(t *testing.T) {
	w := newSmallModel(t)
	w.order(directory.Avoid, 1, 2)
	w.run(2 * time.Second)
	w.wantRoles(3, 3, 2) // the second transfer is that of the directory group
	w.order(directory.Avoid, 3)
	w.run(time.Minute)
	w.wantRoles(3, 3, 2)
	w.order(directory.Allow, 1, 2, 3)
	w.run(time.Minute)
	w.wantRoles(3, 3, 2)
}

func TestAvoidedNodeHandsOverToANearNode(t *testing.T) {
	for _, near := range []ring.NodeID{2, 3} {
		w := newSmallModel(t)
		w.alter = func(s *wire.NodeStatus) {
			s.Hearings[0].RoundTrip = 60 * time.Millisecond
			if ring.NodeID(s.ID) == near {
				s.Hearings[0].RoundTrip = time.Millisecond
			}
		}
		w.run(time.Minute)
		w.order(directory.Avoid, 1)
		w.run(10 * time.Second)
		w.wantRoles(raft.ID(near), near, 2)
	}
}

func TestRemoteNodeLeadsNoneOfSeveralPartitions(t *testing.T) {
	w := newModel(t, "", "", "")
	for _, step := range []struct {
		toNode1, betweenOthers time.Duration // round trips in milliseconds
		leads                  bool
	}{{150, 1, true}, {300, 300, true}, {300, 1, false}, {150, 1, false}, {50, 1, true}} {
		w.alter = func(s *wire.NodeStatus) {
			for i := range s.Hearings {
				switch h := &s.Hearings[i]; {
				case h.Node == s.ID:
				case h.Node == 1 || s.ID == 1:
					h.RoundTrip = step.toNode1 * time.Millisecond
				default:
					h.RoundTrip = step.betweenOthers * time.Millisecond
				}
			}
		}
		w.run(time.Minute)
		leads := false
		for p := range w.m.Owners {
			leads = leads || w.groups[p].Leader == 1
		}
		if leads != step.leads {
			t.Errorf("with round trips of %d and %d ms, node 1 leads: %v", step.toNode1, step.betweenOthers, leads)
		}
	}
}

func TestAvoidWithSeveralPartitions(t *testing.T) {
	w := newModel(t, "", "", "")
	leads := func() (count [4]int) {
		for p := range w.m.Owners {
			count[w.groups[p].Leader]++
		}
		return count
	}
	before := leads()
	w.order(directory.SwitchMaster, 0, 2)
	w.order(directory.Avoid, 2)
	w.run(15 * time.Second)
	if got := leads(); got[2] > 0 || min(got[1], got[3]) <= before[1] || w.m.SentinelMaster == 2 {
		t.Errorf("the nodes lead %v partitions, and node %d is the master", got[1:], w.m.SentinelMaster)
	}
	w.order(directory.Allow, 2)
	w.run(15 * time.Second)
	if leads() != before {
		t.Errorf("the nodes lead %v partitions instead of %v", leads(), before)
	}
}

func TestSlowDisks(t *testing.T) {
	const ms, all = time.Millisecond, 2 * time.Minute
	type phase struct {
		latency [3]time.Duration
		stalls  [3]int
		lasts   time.Duration
		marked  bool // whether node 1 should be marked as slow after this phase
	}
	slow := phase{latency: [3]time.Duration{300 * ms, ms, ms}, lasts: 25 * time.Second, marked: true}
	fast := [3]time.Duration{ms, ms, ms}
	peak := phase{latency: slow.latency, stalls: [3]int{2, 0, 0}, lasts: 7 * time.Second}
	calm := phase{latency: fast, stalls: peak.stalls, lasts: 20 * time.Second}
	for name, phases := range map[string][]phase{
		"slow":                       {slow},
		"briefly slow":               {{latency: slow.latency, lasts: 9 * time.Second}, {latency: fast, lasts: all}},
		"slower but fast enough":     {{latency: [3]time.Duration{20 * ms, ms, ms}, lasts: all}},
		"all slow":                   {{latency: [3]time.Duration{400 * ms, 300 * ms, 200 * ms}, lasts: all}},
		"two slow":                   {{latency: [3]time.Duration{300 * ms, 300 * ms, ms}, lasts: all}},
		"others unmeasured":          {{latency: [3]time.Duration{300 * ms, 0, 0}, lasts: all}},
		"stalls":                     {{latency: fast, stalls: [3]int{3, 1, 0}, lasts: 25 * time.Second, marked: true}},
		"two stalls":                 {{latency: fast, stalls: [3]int{2, 0, 0}, lasts: all}},
		"two stalls and short peaks": {peak, calm, peak},
		"all stall":                  {{latency: fast, stalls: [3]int{6, 4, 5}, lasts: all}},
		"stalls among slow disks":    {{latency: [3]time.Duration{ms, 300 * ms, 300 * ms}, stalls: [3]int{5, 0, 0}, lasts: all}},
		"near the limit":             {slow, {latency: [3]time.Duration{20 * ms, ms, ms}, lasts: all, marked: true}},
		"restarted and unmeasured":   {slow, {latency: [3]time.Duration{0, ms, ms}, lasts: all, marked: true}},
		"recovers":                   {slow, {latency: fast, lasts: 25 * time.Second, marked: true}, {latency: fast, lasts: 10 * time.Second}},
		"relapses":                   {slow, {latency: fast, lasts: 25 * time.Second, marked: true}, slow, {latency: fast, lasts: 25 * time.Second, marked: true}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSmallModel(t)
			for i, p := range phases {
				w.alter = func(s *wire.NodeStatus) { s.SyncLatency, s.SyncStalls = p.latency[s.ID-1], p.stalls[s.ID-1] }
				w.run(p.lasts)
				if w.m.Members[0].SlowDisk != p.marked || slices.ContainsFunc(w.m.Members[1:], ring.Member.LeadsLast) {
					t.Fatalf("after phase %d the members are %+v", i, w.m.Members)
				}
			}
			if !phases[0].marked {
				w.wantRoles(1, 1, 0)
			} else if leader := w.groups[0].Leader; leader == 1 || ring.NodeID(leader) != w.m.SentinelMaster || w.transfers != 2 {
				t.Errorf("node %d leads and node %d is the master after %d transfers", leader, w.m.SentinelMaster, w.transfers)
			}
		})
	}
}

// The model has no front ends, so no master finishes its handover.
func TestControllerEndsOverdueHandover(t *testing.T) {
	for successorServes, want := range map[bool]ring.NodeID{true: 2, false: 1} {
		w := newSmallModel(t)
		for _, member := range w.m.Members {
			member.Standalone = "host:6379"
			w.command(directory.Command{Kind: directory.Announce, Member: member})
		}
		w.alter = func(s *wire.NodeStatus) { s.Leaving = s.ID == 2 && !successorServes }
		w.order(directory.Lead, 2)
		w.run(handoverTimeout - time.Second)
		if w.m.OutgoingMaster != 1 {
			t.Fatal("the master has had no time to drain its clients")
		}
		w.run(3 * time.Second)
		if w.m.OutgoingMaster != 0 || w.m.SentinelMaster != want {
			t.Errorf("node %d acts for node %d, want node %d", w.m.ActingMaster(), w.m.SentinelMaster, want)
		}
	}
}

func TestWithdrawnNodeDoesNotBecomeMaster(t *testing.T) {
	for _, withdrawn := range []actors.NodeID{1, 2} {
		w := newModelOf(t, 16, "", "", "", "", "")
		w.m.Members = slices.Clone(w.m.Members)
		for i := range w.m.Members {
			w.m.Members[i].Standalone = fmt.Sprint("n", i)
		}
		w.command(directory.Command{Kind: directory.Lead, Nodes: []ring.NodeID{3}})
		w.alter = func(s *wire.NodeStatus) {
			for i := range s.Hearings {
				s.Hearings[i].Flapping = s.ID == withdrawn
			}
		}
		w.run(time.Minute)
		w.command(directory.Command{Kind: directory.Avoid, Nodes: []ring.NodeID{3}})
		w.run(time.Minute)
		if master := w.m.SentinelMaster; master == 3 || master == ring.NodeID(withdrawn) {
			t.Errorf("node %d has withdrawn, and node %d is the master", withdrawn, master)
		}
	}
}
