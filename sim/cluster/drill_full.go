package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// A fullCluster is a drill that fills the memory or the volumes of a cluster, and then adds or replaces servers while a
// client writes and faults are injected. No limit is raised and no key is deleted until the outcome has been checked.
type fullCluster struct {
	*drill
	chance   *sim.Stream
	rule     string // the check that covers the limit
	capacity int    // the memory limit, or the size of a volume
	prefix   string // of all keys
	tried    int    // the number of keys tried
	stored   []store.Op
	fullest  int  // what the fullest server needed when the cluster was full
	stopped  bool // the writer and the faults have ended
	// blockedBefore is the number of writes that had waited for disk space when the drill began.
	blockedBefore int
}

const (
	// The values have between 1/mostValues and 1/fewestValues of a server's capacity.
	mostValues, fewestValues = 400, 200
	// writePause lets the nodes learn of a full node before the writer has added much.
	writePause = 40 * time.Millisecond
	// faultTime is how long faults are injected. It covers the delay and the beginning of automatic growth.
	faultTime = 12 * time.Second
)

// onFullCluster fills the cluster for a drill, and afterwards checks that no key is lost.
func onFullCluster(prefix string, play func(*fullCluster)) func(*drill) {
	return func(d *drill) {
		f := &fullCluster{drill: d, chance: d.run.world.Stream("full cluster"), prefix: prefix}
		f.rule, f.capacity = check.MemoryLimited, d.run.plan.Limits.Memory
		if f.capacity == 0 {
			f.rule, f.capacity = check.DiskLimited, d.run.plan.Volume()
		}
		if !d.needs(f.capacity > 0 && d.run.plan.Cluster.Auto && d.run.plan.Elastic.Spare >= 3, "a limit, an automatic count and three spare servers") {
			return
		}
		d.run.liftMemoryLimits(false)
		d.run.clearStores(f.rule)
		f.blockedBefore = d.run.blockings()
		if prefix == ruledPrefix {
			f.awaitRule()
		}
		f.fill()
		play(f)
		f.stopped = true
		for _, put := range f.stored {
			if !d.ended {
				found := func() bool { return len(d.run.ask(0, store.Op{Kind: store.Get, Key: put.Key}).Value) == len(put.Value) }
				d.require(d.run.eventually(healLimit, found), check.Linearizability, "the key %s has lost its value", put.Key)
			}
		}
		d.require(d.run.blockings() <= f.blockedBefore, check.DiskLimited, "a log ran out of space")
		if !d.ended {
			d.run.clearStores(f.rule)
			d.run.checkSettled()
		}
	}
}

func (f *fullCluster) newPut() store.Op {
	f.tried++
	least, most := f.capacity/mostValues, f.capacity/fewestValues
	key := fmt.Appendf(nil, "%s%d", f.prefix, f.tried)
	return store.Op{Kind: store.Put, Key: key, Value: make([]byte, least+f.chance.IntN(most-least+1))}
}

// fill writes until a key is refused twice, with time for a compaction in between.
func (f *fullCluster) fill() {
	for full := false; !full && !f.run.over() && f.require(f.tried < 2*mostValues, f.rule, "the cluster does not get full"); {
		put := f.newPut()
		code := f.run.ask(0, put).Code
		if code != store.OK {
			f.sleep(3 * time.Second)
			code = f.run.ask(0, put).Code
		}
		if code == store.OK {
			f.stored = append(f.stored, put)
		}
		full = code == store.OutOfMemory || code == store.DiskFull
		f.sleep(writePause)
	}
	for _, n := range f.run.servers {
		f.fullest = max(f.fullest, f.needed(f.run.newestMap(), ring.NodeID(n)))
	}
}

// needed returns how much of its capacity a server needs in a placement. A volume holds the largest replica twice.
func (f *fullCluster) needed(m ring.Map, id ring.NodeID) int {
	sum, largest := 0, 0
	for _, p := range m.PartitionsOf(id) {
		sum, largest = sum+f.run.partitionBytes(p), max(largest, f.run.partitionBytes(p))
	}
	if f.rule == check.DiskLimited {
		return sum + largest
	}
	return sum
}

// keepWriting starts a writer. A greedy writer takes all free memory for new keys, and the other kind overwrites its keys.
func (f *fullCluster) keepWriting(greedy bool) {
	if f.stopped {
		return
	}
	put := f.stored[f.chance.IntN(len(f.stored))]
	if greedy {
		put = f.newPut()
	}
	f.run.world.Send(f.run.clients[0], router.Submit{Calls: []*router.Call{{Ops: []store.Op{put}, Timeout: refusalTimeout, Done: func(c *router.Call) {
		if greedy && !f.stopped && c.Err == nil && c.Results[0].Code == store.OK {
			f.stored = append(f.stored, put)
		}
		f.run.world.After(writePause, func() { f.keepWriting(greedy) })
	}}}})
}

// disturb crashes or cuts off one server after the other for faultTime. It does nothing in a quarter of the runs.
func (f *fullCluster) disturb() {
	if f.chance.Chance(0.25) {
		return
	}
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(f.chance.IntN(int(most-least)))
	}
	for end := f.run.world.Now() + faultTime; f.run.world.Now() < end && !f.run.over(); {
		f.sleep(between(100*time.Millisecond, 3*time.Second))
		n := f.run.servers[f.chance.IntN(len(f.run.servers))]
		lift := func() { f.run.boot(n) }
		if f.chance.Chance(0.7) {
			f.run.world.Crash(n)
		} else {
			lift = f.run.network.Add(f.name, network.Partition{{n}, f.run.others(n)})
		}
		f.sleep(between(100*time.Millisecond, 1500*time.Millisecond))
		lift()
	}
}

// watchMemory checks that moves take no server far above its memory limit, or above the fullest server at the start.
func (f *fullCluster) watchMemory() {
	if f.rule != check.MemoryLimited || f.stopped || f.ended {
		return
	}
	m := f.run.newestMap()
	for _, n := range f.run.servers {
		// The statuses that the coordinator relies on may lack the last two rounds ([exempt.LateMemoryReports]).
		limit := f.run.memoryLimit(n, max(f.capacity, f.fullest))
		held, most := f.needed(m, ring.NodeID(n)), limit*overshootPercent/100+limit/16
		f.require(held <= most, check.MovesFit, "moves brought %d bytes to node %v, whose memory limit is %d", held, n, limit)
	}
	f.run.world.After(writePause, f.watchMemory)
}

func (f *fullCluster) addServers(count int) {
	for range count {
		f.run.joinAs(ring.Member{Address: f.run.newAddress()}, 0)
	}
}

// grow adds one server or three. The keys must spread, and writes must resume wherever that frees memory.
func (f *fullCluster) grow() {
	greedy, before, servers := f.chance.Chance(0.5), len(f.stored), len(f.run.servers)+1+2*f.chance.IntN(2)
	f.keepWriting(greedy)
	if !greedy { // a writer can exceed the limit of a node that is cut off
		f.watchMemory()
	}
	if f.chance.Chance(0.3) { // the operator raises the count before there are servers for it
		f.run.request(directory.Command{Kind: directory.Resize, Partitions: directory.CountFor(servers, safeFactor)})
		f.sleep(time.Duration(f.chance.IntN(3000)) * time.Millisecond)
	}
	f.addServers(servers - len(f.run.servers))
	f.disturb()
	spread := func() bool {
		return len(f.run.servers) == servers && f.run.partitions() > 1 && !f.run.newestMap().Resizing()
	}
	ended := f.run.eventually(2*settleLimit, func() bool { return spread() || (greedy && f.run.nothingFits()) })
	if !f.require(ended, check.ResizesEnd, "the keys have not spread: %v; %v %s", f.run.layout(), f.run.monitor.waits, f.run.monitor.paused) {
		return
	}
	if f.prefix == ruledPrefix && servers >= 2*safeFactor {
		f.requireSpread()
	}
	if greedy {
		resumed := f.run.eventually(settleLimit, func() bool { return len(f.stored) > before+before/20 || !f.relievesAll() })
		f.require(resumed, f.rule, "the cluster has grown, but stores only %d keys instead of %d", len(f.stored), before)
		return
	}
	if f.rule == check.MemoryLimited {
		var work error
		settled := f.run.eventually(settleLimit, func() bool { _, work = f.run.findWork(); return work == nil || f.run.nothingFits() })
		f.require(settled, check.MovesEnd, "%v; %v", work, f.run.monitor.waits)
	}
	for p := 0; p < f.run.partitions() && f.relievesAll() && !f.ended; p++ {
		accepts := func() bool { return f.run.ask(p, store.Op{Kind: store.Put, Key: f.run.keyIn(p)}).Code == store.OK }
		f.require(f.run.eventually(settleLimit, accepts), f.rule, "%v still refuses writes; %v", groupAt(p), f.run.monitor.waits)
	}
}

// relievesAll reports whether the target placement gives every server clearly less than the fullest server had. That
// may not hold for a single new server, because the partitions of a few hundred keys differ in size. See [exempt.GrowthWithoutRelief].
func (f *fullCluster) relievesAll() bool {
	goal, _ := directory.Goal(f.run.newestMap())
	return !slices.ContainsFunc(f.run.servers, func(n actors.NodeID) bool { return f.needed(goal, ring.NodeID(n)) > f.fullest*95/100 })
}

// growUnevenly adds three servers that have memory for their even share, although all keys have the same hash tag. The
// change of the partition count must pause before it overfills them.
func (f *fullCluster) growUnevenly() {
	if !f.needs(f.rule == check.MemoryLimited, "a memory limit") {
		return
	}
	next := actors.NodeID(f.run.newestMap().NextID)
	f.run.memory.small, f.run.memory.smallLimit = []actors.NodeID{next, next + 1, next + 2}, f.capacity*7/10
	f.watchMemory()
	f.addServers(len(f.run.memory.small))
	f.disturb()
	f.run.monitor.paused = ""
	ended := f.run.eventually(2*settleLimit, func() bool {
		m := f.run.newestMap()
		return (m.Partitions() > 1 && !m.Resizing()) || (f.run.resizeWaitsForCapacity() && f.run.keysCannotFit(m))
	})
	f.require(ended, check.ResizesEnd, "the change has neither ended nor paused: %v; %v", f.run.layout(), f.run.monitor.waits)
}

// replace gives one server a successor with the same limits, which must receive all its replicas.
func (f *fullCluster) replace() {
	old, holdsAll := f.run.servers[f.chance.IntN(len(f.run.servers))], len(f.run.servers) == safeFactor
	f.keepWriting(holdsAll) // otherwise new keys could outgrow the missing server
	successor := ring.Member{Address: f.run.newAddress(), Replaces: ring.NodeID(old)}
	way := f.chance.IntN(4)
	switch {
	case way == 0: // an empty disk at the old address
		successor = ring.Member{Address: f.run.fleet.addresses[old]}
	case way == 1 && holdsAll: // an additional server, which takes over after the grace period
		successor.Replaces = 0
	}
	const keepsRunning = 3
	if way != keepsRunning && !f.needs(f.run.eventually(healLimit, func() bool { return f.run.lose(old) }), "a server that may be lost") {
		return
	}
	if !holdsAll {
		f.watchMemory()
	}
	f.run.joinAs(successor, 0)
	f.disturb()
	refilled := f.run.eventually(2*settleLimit, func() bool {
		m := f.run.newestMap()
		lacksCopy := func(owners []ring.NodeID) bool { return len(owners) < m.Replicas }
		return m.Held()[ring.NodeID(old)] == 0 && !slices.ContainsFunc(m.Owners, lacksCopy) && f.run.whole()
	})
	f.require(refilled, check.DeadReplaced, "the successor of node %v has not received its replicas; %v", old, f.run.monitor.waits)
}
