package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

const (
	// The controller reacts to bytes and to calls within these times. Like its interval, they are half of real times.
	bytesReaction, callsReaction = 15 * time.Second, 30 * time.Second
	// returnTime is how long replicas wait before they return to the ring. It is half of the real time too.
	returnTime = time.Minute
	// heavyCalls is a number of calls per second that keeps each of several leaders busy.
	heavyCalls = 5 * busyCalls
)

// resetBalance empties the cluster, returns it to the ring's placement, and turns balancing on.
func (d *drill) resetBalance() bool {
	r := d.run
	if !d.needs(r.allPartitionsHave(store.FidelityLevel) && r.partitions() > 1, "several partitions at a feature level with balancing") {
		return false
	}
	r.clearStores(check.BalanceRests)
	d.setBalanceMode(ring.BalanceOff)
	r.checkSettled()
	d.setBalanceMode(ring.BalanceOn)
	return true
}

// setBalanceMode also removes all exceptions.
func (d *drill) setBalanceMode(mode ring.BalanceMode) {
	r := d.run
	isSet := r.eventually(healLimit, func() bool {
		if b := r.newestMap().Balance; b.Mode == mode && len(b.Exceptions) == 0 {
			return true
		}
		r.requestBalanceMode(mode, false)
		return false
	})
	d.require(isSet, check.Progress, "the mode of balancing has not changed")
}

// expectNoMoves lets time pass, in which balancing must change nothing.
func (d *drill) expectNoMoves(duration time.Duration, situation string) {
	before := d.run.balanced
	d.run.waitFor(func() bool { return d.run.balanced != before }, duration)
	d.require(d.run.balanced == before, check.BalanceRests, "the controller changed the placement %s", situation)
}

// balanceBytes puts all data into the partitions of one server. They must stay while that server has capacity, while the data can
// be evicted, and while balancing is off. After that, the server must be relieved, and
// get its replicas back once the data has gone.
func (d *drill) balanceBytes() {
	const lowFill, tightFill = fillingPercent - 15, fillingPercent + 7
	r := d.run
	if !d.needs(r.plan.Limits.Memory > 0 && r.plan.Volume() == 0, "a memory limit and unlimited volumes") || !d.resetBalance() {
		return
	}
	m := r.newestMap()
	server := m.Owners[r.world.Stream("filled server").IntN(m.Partitions())][0]
	partitions := slices.DeleteFunc(m.PartitionsOf(server), m.Spare)
	setPolicy := func(policy eviction.Policy) {
		r.insist(check.BalanceRests, router.Everywhere, store.SetEvictionOp(eviction.Setting{Policy: policy}, eviction.AllParts), store.OK)
	}

	d.store(partitions, lowFill)
	d.expectNoMoves(bytesReaction, "although no node is filling")

	setPolicy(eviction.AllKeysLRU)
	d.store(partitions, 120)
	d.expectNoMoves(bytesReaction, "of a cache that evicts")

	d.setBalanceMode(ring.BalanceOff)
	r.clearStores(check.BalanceRests)
	setPolicy(eviction.None)
	d.store(partitions, tightFill)
	d.expectNoMoves(bytesReaction, "while balancing is off")

	r.moves.evicts = false
	before := r.balanced.replicas
	d.setBalanceMode(ring.BalanceOn)
	r.checkRelieved()
	d.sleep(2 * bytesReaction) // other servers may hold most of these partitions too
	d.expectNoMoves(bytesReaction, "again, although the data has not changed")
	moved := r.balanced.replicas - before
	d.require(moved <= len(partitions)*m.Replicas/2+1, check.BalanceRests, "%d replicas of %d partitions have moved", moved, len(partitions))
	if slices.ContainsFunc(m.Members, ring.Member.Failing) { // replicas return only while all nodes are up
		return
	}
	r.clearStores(check.BalanceRests)
	hasReturned := func() bool {
		m := r.newestMap()
		return slices.EqualFunc(m.Owners, goalWith(m, ring.Balance{}).Owners, func(owners, home []ring.NodeID) bool {
			return ring.SameNodes(owners, home) || r.excuses(exempt.WeakerRing, check.WouldNeedZone(m, home))
		})
	}
	d.require(r.eventually(returnTime+settleLimit, hasReturned), check.BalanceRelieves, "the replicas have not returned: %v", r.newestMap().Balance)
}

// store divides a percentage of the memory limit among partitions. It overwrites the keys of its earlier calls.
func (d *drill) store(partitions []int, percent int) {
	const valuesPerPartition = 4
	r := d.run
	value := make([]byte, max(r.plan.Limits.Memory*percent/100/len(partitions)/valuesPerPartition-recordBytes, 0))
	for i := range valuesPerPartition {
		for _, p := range partitions {
			r.ask(p, store.Op{Kind: store.Put, Key: fmt.Appendf(nil, "{%s}%d", r.keyIn(p), i), Value: value})
		}
	}
}

// balanceCalls sends loads that must move nothing, and then a steady load on the partitions of one leader, which must spread.
func (d *drill) balanceCalls() {
	r := d.run
	if !d.resetBalance() {
		return
	}
	leaders := r.partitionsByLeader()
	if !d.needs(len(leaders) > 2 && len(leaders[0]) > 1, "three leaders, of which one has several partitions") {
		return
	}
	hot := leaders[0]
	d.sleep(callsReaction) // the controller forgets the workload

	r.startReads(hot, busyCalls/2, callsReaction)
	d.expectNoMoves(callsReaction, "of a nearly idle cluster")

	r.startReads(hot[:1], 2*busyCalls, callsReaction)
	d.expectNoMoves(callsReaction, "for a single busy partition")

	for _, partitions := range leaders {
		r.startReads(partitions, 1.5*busyCalls, callsReaction)
	}
	d.expectNoMoves(callsReaction, "although all leaders are equally busy")

	r.startReads(hot, heavyCalls, callsReaction).shift(r.world.Stream("shifting load"), leaders)
	d.expectNoMoves(callsReaction, "for a load that shifts every few seconds")

	before := r.balanced
	r.startReads(hot, heavyCalls, 2*callsReaction)
	d.sleep(callsReaction)
	relief := r.findIdleFollower(hot)
	d.require(relief == nil, check.BalanceRelieves, "%v, after %v of a steady load", relief, callsReaction)
	d.expectNoMoves(callsReaction, "again, although the load has not changed")
	moved := r.balanced.leaders - before.leaders
	d.require(moved <= len(hot), check.BalanceRests, "%d leaders have moved for %d busy partitions", moved, len(hot))
}

// findIdleFollower returns an error if a server leads several of some equally busy partitions, although one of them has a
// follower that leads none.
func (r *run) findIdleFollower(busy []int) error {
	m, led := r.newestMap(), map[ring.NodeID]int{}
	for _, p := range busy {
		led[ring.NodeID(r.leaderOf(p))]++
	}
	for _, p := range busy {
		leader := ring.NodeID(r.leaderOf(p))
		isBusy := led[leader] > 1 && heavyCalls*led[leader] > busyCalls*len(busy)
		for _, id := range m.Owners[p] {
			if member, _ := m.Member(id); isBusy && led[id] == 0 && !member.Avoided {
				return fmt.Errorf("node %d leads %d of the busy partitions %d, although the idle node %d could lead %v", leader, led[leader], busy, id, groupAt(p))
			}
		}
	}
	return nil
}
