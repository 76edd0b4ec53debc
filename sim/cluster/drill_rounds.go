package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

var roundDrills = []step{
	{"a hot key", (*drill).writeBetweenRounds},
	{"a random member", (*drill).popRandomMember},
	{"a key that expires under its lock", (*drill).persistUnderLock},
	{"a crash before the decision", func(d *drill) { d.crashCoordinator(false) }},
	{"a crash after the decision", func(d *drill) { d.crashCoordinator(true) }},
	{"a partition without a majority", (*drill).avoidLostPartition},
}

const (
	// maxRoundsWaited is how many rounds a command may wait for a lock when nothing fails.
	maxRoundsWaited = 2
	// failoverLimit is how long work across partitions may stay blocked after the partitions that it needs have leaders.
	failoverLimit = 2 * time.Second
)

// checkRoundDrills runs the drills for work across partitions.
func (r *run) checkRoundDrills() {
	maySpan := r.places.Partitions() > 1 || r.elastic()
	if r.plan.Work.Families() > 0 && maySpan && r.runsDrills() && !r.excuses(exempt.DrillExceedsLimits, r.plan.Volume() > 0) {
		r.play(r.roundDrills())
	}
}

// roundDrills returns the drills for the plan. The drills are expensive, so all of them run only with the transfer
// workload, which focuses on rounds.
func (r *run) roundDrills() []step {
	if r.excuses(exempt.SampledDrill, r.plan.Work.Transfers == 0) {
		return roundDrills
	}
	return slices.Concat(roundWorkDrills, roundDrills)
}

// counter returns an operation on the drill's counter in a partition.
func (d *drill) counter(kind store.Kind, partition int) store.Op {
	for i := 0; ; i++ {
		if key := fmt.Appendf(nil, "%s %d", d.name, i); d.run.locate(key) == partition {
			if kind == store.Add {
				return store.Op{Kind: kind, Key: key, Delta: 1}
			}
			return store.Op{Kind: kind, Key: key}
		}
	}
}

// increment submits a call that adds one to the counters of some partitions.
func (d *drill) increment(by actors.Ref, partitions ...int) *request {
	var ops []store.Op
	for _, p := range partitions {
		ops = append(ops, d.counter(store.Add, p))
	}
	q := d.newRequest(ops...)
	d.submit(by, q)
	return q
}

// writeBetweenRounds writes a key that consecutive rounds keep locking.
func (d *drill) writeBetweenRounds() {
	const loadCalls, loadDepth = 48, 8
	hot := 1 + d.run.plan.Seed.Stream("hot partition").IntN(d.run.partitions()-1)
	d.partition = hot
	d.await(d.increment(d.run.clients[0], 0, hot))
	d.await(d.increment(d.run.clients[1], hot))
	d.run.monitor.rounds.TakeLongestWait()
	// The load is finite, so that a starved command's wait is measured and does not end in a timeout.
	var load []*request
	single := d.increment(d.run.clients[1], hot)
	for range loadCalls {
		d.run.waitFor(func() bool {
			if single.done {
				single = d.increment(d.run.clients[1], hot)
			}
			return len(load) < loadDepth || load[len(load)-loadDepth].done
		}, healLimit)
		load = append(load, d.increment(d.run.clients[0], 0, hot))
		d.sleep(d.run.plan.Network.Latency) // so that calls arrive during a round, and the next round follows at once
	}
	for _, q := range append(load, single) {
		d.await(q)
	}
	waited := d.run.monitor.rounds.TakeLongestWait()
	d.require(waited <= maxRoundsWaited, check.LockWaitsShort, "a command waited for %d rounds", waited)
}

// popRandomMember pops a member of a set in a round. The real run must remove the member that the dry run has returned.
func (d *drill) popRandomMember() {
	other := (d.partition + 1) % d.run.partitions()
	results := d.do(d.op("SADD $set a b c d e f g h"), d.op("SPOP $set"), d.counter(store.Add, other))
	popped := strings.TrimSpace(strings.TrimPrefix(string(results[1].Value), "$1"))
	left := d.do(d.op("SISMEMBER $set " + cmp.Or(popped, "none")))
	d.require(string(left[0].Value) == ":0\r\n", check.StepsAtomic, "SPOP returned %q, which is still a member", popped)
}

// persistUnderLock removes the TTL of a key in a round, and delays the release until that TTL has passed.
func (d *drill) persistUnderLock() {
	const ttl = 150 * time.Millisecond
	d.partition = 0
	key := d.counter(store.Get, 1).Key
	d.do(store.Op{Kind: store.PutExpiring, Key: key, Value: []byte("1"), TTL: ttl.Milliseconds()})
	q := d.newRequest(store.DoOp([][]byte{[]byte("PERSIST"), key}), d.counter(store.Add, 0))
	d.submit(d.run.clients[0], q)
	d.run.waitFor(func() bool { return q.done || d.run.monitor.rounds.Decided(1) }, healLimit)
	coordinator := d.leader()
	d.run.world.Pause(coordinator)
	d.sleep(2 * ttl)
	d.run.world.Resume(coordinator)
	persisted := string(d.await(q)[0].Value) == ":1\r\n" // false if the key had already expired by the coordinator's clock
	present := d.do(d.counter(store.Get, 1))[0].Code == store.OK
	d.require(present || !persisted, check.LocksKept, "the key has expired although PERSIST had removed its TTL")
}

// crashCoordinator crashes the coordinator's node in the middle of a round. The client gives up, so only the next
// coordinator can release the keys.
func (d *drill) crashCoordinator(afterDecision bool) {
	d.partition = 0
	down, rounds := []actors.NodeID{d.leader()}, d.run.monitor.rounds
	alive := d.partitionsWithout(down)
	if d.lacks(len(alive) < 2 || alive[0] != 0) {
		return
	}
	other := alive[1]
	d.await(d.increment(d.run.clients[0], 0, other))
	d.run.checkLocksReleased()
	q := d.increment(d.run.clients[0], 0, other)
	d.run.waitFor(func() bool { return q.done || (rounds.Locked(other) && rounds.Decided(other) == afterDecision) }, healLimit)
	d.run.world.Send(d.run.clients[0], router.Cancel{Call: &q.Call})
	d.crashAll(down, alive)
	released := d.run.waitFor(func() bool { return !rounds.Locked(0) && !rounds.Locked(other) }, failoverLimit)
	d.require(released, check.LocksReleased, "keys are still locked %v after the election", failoverLimit)
	counts := d.do(d.counter(store.Get, 0), d.counter(store.Get, other))
	first, second := string(counts[0].Value), string(counts[1].Value)
	d.require(first == second && (first == "2" || !afterDecision), check.StepsAtomic, "the two counters are %q and %q", first, second)
}

// avoidLostPartition makes one partition lose its majority. A call that needs it must not hold up the calls that do
// not, even on the same keys, and must run when the partition is back.
func (d *drill) avoidLostPartition() {
	down, alive, lost := d.chooseLoss()
	if d.lacks(down == nil) {
		return
	}
	d.await(d.increment(d.run.clients[0], 0, alive[1], lost))
	d.crashAll(down, alive)
	stuck := d.increment(d.run.clients[0], alive[1], lost)
	for range 3 {
		for _, partitions := range [][]int{alive[:2], alive[1:2]} {
			q := d.increment(d.run.clients[0], partitions...)
			d.require(d.run.waitFor(func() bool { return q.done }, failoverLimit) && q.Err == nil, check.FailuresContained,
				"a call on partitions %v did not succeed within %v while partition %d had no majority", partitions, failoverLimit, lost)
		}
		d.sleep(promptly)
	}
	for _, n := range down {
		d.run.boot(n)
	}
	d.await(stuck)
}

// chooseLoss returns one or two servers whose loss leaves one partition without a majority, while partition 0 and one
// more partition keep theirs. It returns no servers if the placement does not allow that.
func (d *drill) chooseLoss() (down []actors.NodeID, alive []int, lost int) {
	for i, a := range d.run.servers {
		for _, b := range d.run.servers[i:] {
			down = slices.Compact([]actors.NodeID{a, b})
			alive = d.partitionsWithout(down)
			for lost = 1; len(alive) > 1 && alive[0] == 0 && lost < d.run.partitions(); lost++ {
				if !slices.Contains(alive, lost) {
					return down, alive, lost
				}
			}
		}
	}
	return nil, nil, 0
}

// partitionsWithout returns the partitions that keep a majority of healthy voters without some servers.
func (d *drill) partitionsWithout(down []actors.NodeID) (alive []int) {
	for p := range d.run.partitions() {
		c, healthy := d.run.monitor.consensus.Configuration(groupAt(p)), 0
		for _, n := range c.Voters {
			if id := actors.NodeID(n); d.run.world.Up(id) && !slices.Contains(down, id) && !d.run.monitor.consensus.Replica(groupAt(p), n).Damaged {
				healthy++
			}
		}
		if 2*healthy > len(c.Voters) && !c.Joint() {
			alive = append(alive, p)
		}
	}
	return alive
}

// crashAll crashes servers until the drill ends, and waits until the partitions in alive have leaders on other servers.
func (d *drill) crashAll(down []actors.NodeID, alive []int) {
	d.cleanup = append(d.cleanup, d.run.checkProgress)
	for _, n := range down {
		d.run.world.Crash(n)
		d.cleanup = append(d.cleanup, func() { d.run.boot(n) })
	}
	leaderless := func(p int) bool { return slices.Contains(down, actors.NodeID(d.run.monitor.leaders[groupAt(p)])) }
	d.run.waitFor(func() bool { return !slices.ContainsFunc(alive, leaderless) }, healLimit)
	d.partition = 0
}
