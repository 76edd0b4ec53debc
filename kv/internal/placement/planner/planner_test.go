package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// fillEvenly gives all partitions the size at which the fullest node uses a percentage of its limit.
func (w *model) fillEvenly(sizes []uint64, percent float64) {
	for p := range sizes {
		sizes[p] = capacity
	}
	size := uint64(capacity * percent / w.fullest(w.m.Owners, w.used))
	for p := range sizes {
		sizes[p] = size
	}
}

func (w *model) missingCopies() (count int) {
	for _, owners := range w.m.Owners {
		count += w.m.Replicas - len(filter(owners, w.isUp))
	}
	return count
}

func (w *model) isAt(owners [][]ring.NodeID) bool {
	return slices.EqualFunc(w.m.Owners, owners, ring.SameNodes)
}

func TestLostCopyGoesToAnotherZoneUntilItsOwnHasRoom(t *testing.T) {
	for _, mode := range []ring.BalanceMode{ring.BalanceOn, ring.BalanceOff} {
		w := newModel(t, 1, "aabbcc", 16, 3)
		w.m.Balance.Mode = mode
		w.fillEvenly(w.lasting, 50)
		w.kill(6)
		w.rest(time.Minute)
		if w.missingCopies() > 0 || w.fullest(w.m.Owners, w.fill) > 85 || !strings.Contains(fmt.Sprint(w.plan.Waits), "only copies of recent writes") {
			w.failf("%d copies are missing", w.missingCopies())
		}
		w.join("c", capacity, 0)
		w.rest(time.Minute)
		if slices.ContainsFunc(w.m.Owners, func(owners []ring.NodeID) bool { return w.crowding(owners) > 0 }) {
			w.failf("a copy has not returned to its zone")
		}
	}
}

func TestOnlyPartitionHealsOnAnyNodeWithRoom(t *testing.T) {
	w := newModel(t, 1, "-----", 1, 3)
	w.lasting[0] = capacity / 2
	w.kill(w.m.Owners[0][0])
	w.limits[ring.Without(w.goal.Owners[0], w.m.Owners[0])[0]] = capacity / 2
	w.rest(time.Minute)
	if w.missingCopies() > 0 {
		w.failf("a copy is missing")
	}
}

// Healing may exceed its limit if all peers of the destination are as full. A peer that has missed a report may still have room.
func TestSilentPeerDoesNotLiftTheLimitOfHealing(t *testing.T) {
	w := newModel(t, 1, "------", 1, 5)
	owners := w.m.Owners[0]
	w.lasting[0], w.limits[owners[3]] = capacity*9/10, 2*capacity
	w.kill(owners[4])
	for _, silent := range []ring.NodeID{0, owners[3]} {
		w.silent = silent
		w.rest(time.Minute)
		if w.missingCopies() == 0 {
			w.failf("healing has filled a node to 90%% while node %d was silent", silent)
		}
	}
	w.silent, w.limits[owners[3]] = 0, capacity
	w.rest(time.Minute)
	if w.missingCopies() > 0 {
		w.failf("a copy is missing, although all nodes are equally full")
	}
}

// Three copies in three zones survive the loss of any zone. With a fourth copy in one of those zones, they would not.
func TestStandInNeverMakesAZoneIndispensable(t *testing.T) {
	w := newModel(t, 1, "aabbccdd", 16, 4)
	w.fillEvenly(w.lasting, 50)
	w.kill(8)
	w.rest(time.Minute)
	if w.missingCopies() == 0 || slices.ContainsFunc(w.m.Owners, func(owners []ring.NodeID) bool { return w.crowding(owners) > 0 }) {
		w.failf("two copies share a zone")
	}
}

func TestCacheHealsWhereItNeedNotEvict(t *testing.T) {
	w := newModel(t, 1, "aabbcc", 16, 3)
	w.fillEvenly(w.cached, 70)
	w.hasEvicted = true
	before := slices.Clone(w.cached)
	w.kill(6)
	w.rest(time.Minute)
	if w.missingCopies() > 0 || !slices.Equal(w.cached, before) {
		w.failf("the cache has shrunk from %v to %v", before, w.cached)
	}
}

func TestCacheSettlesWithASmallNode(t *testing.T) {
	for _, hasEvicted := range []bool{false, true} {
		w := newModel(t, 1, "------", 16, 3)
		w.fillEvenly(w.cached, 65)
		w.hasEvicted = hasEvicted
		before := slices.Clone(w.cached)
		w.join("", capacity/3, 0)
		w.rest(longestReturn)
		if !w.isAt(w.goal.Owners) || len(w.m.PartitionsOf(7)) == 0 || !slices.Equal(w.cached, before) {
			w.failf("the cache has not settled with all its keys")
		}
	}
}

func TestFullNodeIsRelievedBesideAStoppedNode(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	w.fillEvenly(w.lasting, 14)
	shared := slices.DeleteFunc(w.m.PartitionsOf(1), func(p int) bool { return !w.m.Owns(6, p) })
	other := slices.IndexFunc(shared, func(p int) bool { return len(ring.Without(w.m.Owners[p], w.m.Owners[shared[0]])) == 1 })
	w.stop(6)
	w.lasting[shared[0]], w.lasting[shared[other]] = capacity/2, capacity/2
	w.rest(time.Minute)
	if w.fill(w.m.Owners, 1) > 75 {
		w.failf("node 1 is not relieved")
	}
}

func TestDiskWithASurplusReplicaIsNotRelievedAtAnyCost(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	w.diskRatio = 1
	w.fillEvenly(w.lasting, 50)
	leaver := ring.Without([]ring.NodeID{1, 2, 3, 4}, w.m.Owners[0])[0]
	for surplus, want := range map[uint64]ledger.Percent{0: ledger.Full, capacity / 2: ledger.Optional} {
		s := w.state()
		s.Ledger.Limits[leaver] = ledger.Limits{DiskState: wire.DiskFull}
		s.Ledger.Surplus[leaver] = ledger.Weight{Memory: surplus, Disk: surplus}
		if got := new(Planner).newDecision(s).optionalAllowance(0, w.m.Owners[0][0], leaver).Disk; got != want {
			t.Errorf("beside a surplus of %d bytes, a move may fill %d%% of a disk, want %d%%", surplus, got, want)
		}
	}
}

func TestReturnsWaitLongerAfterTheyWereUndone(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	w.fillEvenly(w.lasting, 42)
	byRing, size := w.m.Owners, w.lasting[3]
	for _, wait := range []time.Duration{2 * time.Minute, 4 * time.Minute, 8 * time.Minute} {
		w.lasting[3] += capacity * 55 / 100
		w.run(time.Minute)
		w.lasting[3] = size
		w.run(wait - 5*time.Second)
		if len(w.m.Balance.Exceptions) == 0 {
			w.failf("the replicas have returned within %v", wait)
		}
		w.run(40 * time.Second)
		if !w.isAt(byRing) {
			w.failf("the replicas have not returned after %v", wait)
		}
	}
}

func TestExceptionsOfAnOperatorDoNotReturn(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	to := ring.Without([]ring.NodeID{1, 2, 3, 4}, w.m.Owners[0])[0]
	w.moveByHand(ring.Exception{From: w.m.Owners[0][0], To: to, Manual: true})
	if !w.m.Owns(to, 0) {
		w.failf("the replica is not on node %d", to)
	}
}

// The ring would move partition 1 from node 5 to the empty node 6, for which it is too large, and give node 5 the lost replica.
func TestLostCopyTakesTheDestinationOfAHopelessMove(t *testing.T) {
	w := newModel(t, 1, "-------", 2, 3)
	w.kill(7)
	w.m.Owners, w.goal.Owners = [][]ring.NodeID{{1, 2, 7}, {3, 4, 5}}, [][]ring.NodeID{{1, 2, 5}, {3, 4, 6}}
	w.m.Balance.Mode = ring.BalanceOff
	w.lasting = []uint64{670_000, 910_000}
	if rest, _ := Predict(w.state()); !rest.Map.Owns(6, 0) {
		t.Errorf("the owners are %v", rest.Map.Owners)
	}
}

func TestWeakestGroupsMoveFirst(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	w.kill(w.m.DirectoryOwners[0])
	w.join("", capacity, 0)
	steps := w.planner.Plan(w.state()).Steps
	var healthy []int
	for _, step := range steps[1:] {
		healthy = append(healthy, len(step.Group.Healthy))
	}
	if first := steps[0].Group.Partition; first != ring.Directory || !slices.IsSorted(healthy) || healthy[0] == healthy[len(healthy)-1] {
		t.Errorf("group %d moves first, and the others have %v healthy replicas", first, healthy)
	}
}

func TestCheckChange(t *testing.T) {
	for want, change := range map[string]func(w *model, to ring.NodeID){
		"<nil>":                         func(*model, ring.NodeID) {},
		"to 95%, and moves stop at 90%": func(w *model, _ ring.NodeID) { w.lasting[0] = 950_000 },
		"to 92%, and moves stop at 90%": func(w *model, _ ring.NodeID) { w.lasting[0], w.diskRatio = 920_000, 0.5 },
		"is not up":                     func(w *model, to ring.NodeID) { w.stop(to) },
		"cannot move while":             func(w *model, _ ring.NodeID) { w.stop(w.m.Owners[0][1]) },
	} {
		w := newModel(t, 1, "abcabc", 16, 3)
		from := w.m.Owners[0][0]
		to := (from+2)%6 + 1 // in the same zone
		change(w, to)
		if err := w.state().CheckChange(ring.Exception{From: from, To: to, Manual: true}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Snapshots take less than half of the memory of their keys, so the disks have room for far more than their free bytes.
func TestCapacityIsInOneUnit(t *testing.T) {
	w := newModel(t, 1, "------", 16, 3)
	w.diskRatio = 0.4
	w.fillEvenly(w.lasting, 60)
	s := w.state()
	if percent := slices.Max(balance.NewCluster(s.Survey, s.Ledger, s.Goal).Percentages()); percent != 57 {
		t.Errorf("the fullest node is %d%% full", percent)
	}
	if lack := s.Ledger.Limits[1].Lack(s.Ledger.Present(1), ledger.ForHealing); lack != ledger.Nothing {
		t.Errorf("node 1 lacks resource %d", lack)
	}
}

// Node 5 arrives in zone c. If node 1 left for it instead of node 2, zone b would have no replica until the next step.
func TestOwnerInTheMostCrowdedZoneLeavesFirst(t *testing.T) {
	s, owners := newModel(t, 1, "baacc", 1, 3).state(), []ring.NodeID{1, 2, 3, 4, 5}
	order := slices.SortedFunc(slices.Values([]ring.NodeID{1, 2, 4}), func(a, b ring.NodeID) int { return s.byCrowding(owners, "c", a, b) })
	if want := []ring.NodeID{4, 2, 1}; !slices.Equal(order, want) {
		t.Errorf("the owners leave in the order %v, want %v", order, want)
	}
}

// BenchmarkThousandNodes measures one round of a controller: the ledger, the plan, and the search for exceptions.
func BenchmarkThousandNodes(b *testing.B) {
	const nodes = 1000
	for _, c := range []struct {
		name string
		dead int
	}{{"a node is dead", 1}, {"a zone is dead", nodes / 4}} {
		b.Run(c.name, func(b *testing.B) {
			w := newModel(b, 1, strings.Repeat("abcd", nodes/4), directory.CountFor(nodes, 3), 3)
			w.fillEvenly(w.lasting, 84)
			m := w.m
			m.Members = slices.Clone(m.Members)
			for i := range c.dead {
				m.Members[4*i].Down, m.Members[4*i].Downtime = true, grace
			}
			w.adopt(m)
			cluster := w.state().Survey
			for b.Loop() {
				p, s := New(Config{Interval: time.Second}), NewState(cluster, w.goal)
				p.changesAtOnce(s, p.Plan(s))
			}
		})
	}
}
