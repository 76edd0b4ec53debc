package planner

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/ring"
)

var historiesFlag = flag.Uint64("histories", 2000, "number of seeded histories; a twentieth of them runs under -short")

func historyCount() uint64 {
	if testing.Short() {
		return *historiesFlag / 20
	}
	return *historiesFlag
}

// TestHistories checks the planner's priorities whenever a cluster has come to rest after a random event.
func TestHistories(t *testing.T) {
	for seed := range historyCount() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := drawCluster(t, seed)
			for range 4 {
				w.rest(longestReturn)
				w.checkRest()
				w.drawEvent()
				if w.random.IntN(4) == 0 { // the next event interrupts its moves
					w.run(time.Duration(w.random.IntN(12)) * time.Second)
					w.drawEvent()
				}
			}
			for _, member := range w.m.Members {
				if member.Down {
					w.revive(member.ID)
				}
			}
			w.rest(longestReturn)
			w.checkRest()
		})
	}
}

// longestReturn exceeds the longest wait for a return.
const longestReturn = 2 * time.Hour

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func drawCluster(t *testing.T, seed uint64) *model {
	random := rand.New(rand.NewPCG(seed, 2))
	zones := pick(random, "----", "-----", "------", "--------", "aabbcc", "abcabcabc", "aabbc", "aaabb", "aabbcc-", "abcd")
	w := newModel(t, seed, zones, pick(random, 1, 4, 6, 8, 16, 16), min(pick(random, 3, 3, 3, 3, 2, 4, 5), len(zones)-1))
	if random.IntN(3) == 0 {
		w.m.Balance.Mode = ring.BalanceOff
	}
	if random.IntN(3) == 0 {
		for _, member := range w.m.Members {
			w.limits[member.ID] = pick[uint64](random, capacity/2, capacity, capacity, 2*capacity)
		}
	}
	sizes := w.lasting
	switch random.IntN(5) {
	case 0:
		w.diskRatio = pick(random, 0.4, 0.7, 1)
	case 1:
		sizes = w.cached
	}
	for p := range sizes {
		sizes[p] = 50_000 + random.Uint64N(100_000)
	}
	factor := float64(20+random.IntN(70)) / w.fullest(w.m.Owners, w.used)
	for p := range sizes {
		sizes[p] = uint64(float64(sizes[p]) * factor)
	}
	w.note("limits %v, disk ratio %v, bytes %v, cached %v, balancing %v", w.limits, w.diskRatio, w.lasting, w.cached, w.m.Balance.Mode)
	return w
}

func (w *model) drawEvent() {
	member, p := pick(w.random, w.m.Members...), w.random.IntN(len(w.lasting))
	isActive := member.State == ring.Active
	switch kind := w.random.IntN(12); {
	case kind < 2 && member.Down:
		w.revive(member.ID)
	case kind < 2:
		w.expectPrediction(func() { w.kill(member.ID) })
	case kind == 2 && !member.Down:
		w.stop(member.ID)
	case kind < 5:
		backlog := w.random.Uint64N(capacity / 2)
		w.note("partition %d gets a backlog of %d bytes", p, backlog)
		w.lasting[p] += backlog
	case kind == 5:
		p = slices.Index(w.lasting, slices.Max(w.lasting))
		w.note("the backlog of partition %d goes", p)
		w.lasting[p] = slices.Min(w.lasting)
	case kind == 6 && isActive:
		c := directory.Command{Kind: pick(w.random, directory.Drain, directory.Remove), Nodes: []ring.NodeID{member.ID}}
		w.expectPrediction(func() { w.note("%v %d: %v", c.Kind, member.ID, w.order(c)) })
	case kind == 7 && isActive:
		w.join(member.Zone, w.limit(member.ID), member.ID)
	case kind == 8:
		w.join(pick(w.random, member.Zone, member.Zone, "", "e"), pick[uint64](w.random, capacity/3, capacity, 2*capacity), 0)
	case kind == 9:
		zone := pick(w.random, "", "a", "b", "c")
		w.note("node %d moves to zone %q", member.ID, zone)
		w.edit(member.ID, func(m *ring.Member) { m.Zone = zone })
	case kind == 10 && w.noGoal == nil:
		w.moveByHand(ring.Exception{Partition: p, From: pick(w.random, w.goal.Owners[p]...), To: member.ID, Manual: true})
	case slices.Max(w.cached) > 0:
		w.note("the cache doubles")
		for p := range w.cached {
			w.cached[p] *= 2
		}
	}
}

// moveByHand requires that an accepted move finishes.
func (w *model) moveByHand(e ring.Exception) {
	w.rest(longestReturn)
	if w.state().CheckChange(e) != nil {
		return
	}
	next, _ := directory.Except(w.m, []ring.Exception{e})
	w.note("an operator moves %+v", e)
	w.reconcile(directory.Steps{Balance: &next})
	w.rest(longestReturn)
	if !w.m.Owns(e.To, e.Partition) {
		w.failf("an accepted move does not finish")
	}
}

// expectPrediction requires that an event in a resting cluster leaves as many copies missing, or on nodes that should have none,
// as was predicted: none, or some.
func (w *model) expectPrediction(event func()) {
	w.rest(longestReturn)
	event()
	if w.noGoal != nil {
		return
	}
	isComplete := func(m ring.Map) bool {
		isSound := func(id ring.NodeID) bool {
			member, _ := m.Member(id)
			return member.State == ring.Active && !m.Dead(member)
		}
		return !slices.ContainsFunc(m.Owners, func(owners []ring.NodeID) bool { return len(filter(owners, isSound)) < m.Replicas })
	}
	predicted, _ := Predict(w.state())
	w.rest(100 * time.Second)
	if isComplete(predicted.Map) != isComplete(w.m) {
		w.failf("the prediction was %v", predicted.Map.Owners)
	}
}

func (w *model) checkRest() {
	if w.noGoal != nil { // too many nodes are dead
		return
	}
	w.checkCopies()
	if w.m.Balance.Mode == ring.BalanceOn && len(w.lasting) > 1 {
		w.checkRelief()
	}
	if !slices.ContainsFunc(w.m.Members, ring.Member.Failing) {
		w.checkAgainstRing()
	}
}

// fitsOn reports whether a node is fit for a replica of partition p, and stays clearly within a percentage.
func (w *model) fitsOn(p int, id ring.NodeID, percent float64) bool {
	after := slices.Clone(w.m.Owners)
	after[p] = with(after[p], id)
	isFree := w.isUp(id) && w.member(id).State == ring.Active && !w.m.Owns(id, p)
	return isFree && w.used(after, id) < percent-0.5
}

// checkCopies requires that a partition with a majority lacks a copy only if no node has room for it. In a group of four or five,
// a further copy in a zone can make the group depend on that zone, so only the unused zones count.
func (w *model) checkCopies() {
	for p, owners := range w.m.Owners {
		alive := filter(owners, func(id ring.NodeID) bool { return !w.m.Dead(w.member(id)) })
		if len(alive) >= w.m.Replicas || !w.hasMajority(p) || len(filter(alive, w.isUp)) < len(alive) {
			continue
		}
		for _, member := range w.m.Members {
			if w.fitsOn(p, member.ID, 85) && (w.m.Replicas == 3 || w.crowding(with(alive, member.ID)) == w.crowding(alive)) {
				w.failf("partition %d lacks a copy, although node %d has room", p, member.ID)
			}
		}
	}
}

// checkRelief requires that no node refuses writes if one partition could move away from it. Its replicas that are down move too.
func (w *model) checkRelief() {
	spread := zones.NewSpread(w.m.Members, w.goal.Owners)
	for p, owners := range w.m.Owners {
		isManual := func(e ring.Exception) bool { return e.Partition == p && e.Manual }
		if !w.hasMajority(p) || !ring.SameNodes(owners, w.goal.Owners[p]) || slices.ContainsFunc(w.m.Balance.Exceptions, isManual) {
			continue
		}
		for _, full := range filter(owners, w.isUp) {
			after := slices.Clone(w.m.Owners)
			after[p] = slices.Clone(owners)
			for i, id := range owners {
				mayTake := func(m ring.Member) bool {
					return w.fitsOn(p, m.ID, 85) && !slices.Contains(after[p], m.ID) && spread.Same(id, m.ID)
				}
				if j := slices.IndexFunc(w.m.Members, mayTake); j >= 0 && (id == full || !w.isUp(id)) {
					after[p][i] = w.m.Members[j].ID
				}
			}
			if w.fill(w.m.Owners, full) >= 100 && w.fill(after, full) < 99 && len(filter(after[p], w.isUp)) == len(owners) {
				w.failf("node %d is full, although partition %d could move to %v", full, p, after[p])
			}
		}
	}
}

// checkAgainstRing compares a cluster whose nodes are all up with the ring's placement, and the operator's exceptions to it.
func (w *model) checkAgainstRing() {
	plain := w.m
	plain.Balance.Exceptions = slices.DeleteFunc(slices.Clone(w.m.Balance.Exceptions), func(e ring.Exception) bool { return !e.Manual })
	byRing, _ := directory.Goal(plain)
	hasManual, isSettled := len(plain.Balance.Exceptions) > 0, len(w.plan.Waits) == 0 && slices.EqualFunc(w.m.Owners, w.goal.Owners, ring.SameNodes)
	ringUses, isBalanced := w.fullest(byRing.Owners, w.used), w.m.Balance.Mode == ring.BalanceOn
	switch {
	case !isSettled && ringUses < 70:
		w.failf("the cluster has not settled, although the ring fills no node beyond %.0f%%", ringUses)
	case !isSettled && isBalanced && !hasManual && len(w.lasting) <= 6 && w.hasPlacementWithin(70):
		w.failf("the cluster has not settled, although its data fits")
	case isBalanced && ringUses < 69 && !hasManual && !slices.EqualFunc(w.m.Owners, byRing.Owners, ring.SameNodes):
		w.failf("the replicas have not returned to %v", byRing.Owners)
	case isBalanced && !hasManual && ringUses < 90 && w.fullest(w.m.Owners, w.fill) > w.fullest(byRing.Owners, w.fill)+5.2:
		w.failf("the ring %v would fill no node beyond %.1f%%", byRing.Owners, w.fullest(byRing.Owners, w.fill))
	}
}

// hasPlacementWithin searches all placements that give each partition as many replicas in each zone as the goal does.
func (w *model) hasPlacementWithin(percent float64) bool {
	owners := make([][]ring.NodeID, len(w.m.Owners))
	var place func(p int) bool
	place = func(p int) bool {
		if p == len(owners) {
			return true
		}
		wanted := slices.SortedFunc(slices.Values(w.goal.Owners[p]), func(a, b ring.NodeID) int {
			return strings.Compare(w.member(a).Zone, w.member(b).Zone)
		})
		before := owners[p]
		if len(before) == len(wanted) {
			return place(p + 1)
		}
		for _, member := range w.m.Members {
			isNext := len(before) == 0 || member.ID > before[len(before)-1] || member.Zone != w.member(before[len(before)-1]).Zone
			if member.State != ring.Active || member.Zone != w.member(wanted[len(before)]).Zone || !isNext {
				continue
			}
			owners[p] = with(before, member.ID)
			if w.used(owners, member.ID) <= percent && place(p) {
				return true
			}
		}
		owners[p] = before
		return false
	}
	return place(0)
}
