package cluster

import (
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// memoryLimits records the exceptions to the plan's memory limit.
type memoryLimits struct {
	lifted     bool // the limit is lifted on all servers
	equalized  bool // the large servers have the usual limit
	small      []actors.NodeID
	smallLimit int
	formerMaps []formerMap // only in a live cluster with large servers
}

// A formerMap is a cluster map with the time at which its successor was committed.
type formerMap struct {
	ring.Map
	until time.Duration
}

// memoryLimit returns the limit with which a server starts, given the usual limit.
func (r *run) memoryLimit(n actors.NodeID, usual int) int {
	switch {
	case r.memory.lifted:
		return 0
	case slices.Contains(r.memory.small, n):
		return r.memory.smallLimit
	case r.isLarge(n):
		return 2 * usual
	}
	return usual
}

func (r *run) isLarge(n actors.NodeID) bool {
	return int(n) <= r.plan.Cluster.Large && !r.memory.equalized
}

// equalizeMemoryLimits empties the cluster and restarts the large servers with the usual limit, on which the checks of that
// limit rely.
func (r *run) equalizeMemoryLimits() {
	if r.plan.Cluster.Large == 0 {
		return
	}
	r.clearStores(check.MemoryLimited)
	r.memory.equalized = true
	r.restartRunning()
	ifElastic((*run).checkSettled)(r)
}

func (r *run) movesWaitForCapacity() bool {
	return slices.ContainsFunc(r.monitor.waits, func(w wire.Wait) bool { return strings.HasPrefix(w.Reason, "waiting for room") })
}

func (r *run) resizeWaitsForCapacity() bool {
	lacksMemory := func(w wire.Wait) bool { return w.Resize && strings.Contains(w.Reason, "raise --max-memory") }
	return r.newestMap().Resizing() && (slices.ContainsFunc(r.monitor.waits, lacksMemory) || strings.Contains(r.monitor.paused, "memory limit"))
}

// liftLimitsIfAsked restarts the servers without a memory limit if the controller or the coordinator asks for memory, and the data
// really cannot fit. [run.checkMemoryLimit] restores the limit.
func (r *run) liftLimitsIfAsked() {
	asked := r.movesWaitForCapacity() || r.resizeWaitsForCapacity()
	if asked && !r.memory.lifted && len(r.memory.small) == 0 && r.nothingFits() {
		r.world.Note("the data cannot fit, so the memory limit is lifted")
		r.exemptions.Note(exempt.LiftedMemoryLimit)
		r.liftMemoryLimits(true)
	}
}

func (r *run) liftMemoryLimits(lifted bool) {
	if r.memory.lifted == lifted {
		return
	}
	r.memory.lifted = lifted
	r.restartRunning()
}

func (r *run) restartRunning() {
	for _, n := range r.servers {
		if r.world.Up(n) {
			r.world.Crash(n)
			r.boot(n)
		}
	}
}

const (
	// minDrillValue is the shortest value whose size dominates the keys that other checks leave behind.
	minDrillValue = 1000
	// overfillTime is how long the drill watches a server that has no memory left.
	overfillTime = 5 * time.Second
)

// checkMovesFit stores one value in each partition, and adds a server that has memory for only one of them, as an
// additional member or as a replacement. It must receive one partition and no more, the controller must report
// that the others wait, and they must follow when the values are deleted. See [exempt.SmallServerDrill].
func (r *run) checkMovesFit() {
	value := make([]byte, r.plan.Limits.Memory/2/r.partitions())
	if len(value) < minDrillValue || r.plan.Cluster.Auto { // one more server would change an automatic partition count
		return
	}
	if slices.Contains(placementDrills, r.plan.Drill) { // the small server would decide every outcome
		return
	}
	r.clearStores(check.MovesFit)
	for p := range r.partitions() {
		r.insist(check.MovesFit, p, store.Op{Kind: store.Put, Key: r.keyIn(p), Value: value}, store.OK)
	}
	if r.over() {
		return
	}
	small, limit := actors.NodeID(r.newestMap().NextID), int(r.monitor.newest[groupAt(0)].Summary().MemoryBytes)*3/2
	r.memory.small, r.memory.smallLimit = []actors.NodeID{small}, limit
	member := ring.Member{Address: r.newAddress()}
	if r.plan.Seed.Stream("small server").Chance(0.5) {
		member.Replaces = r.newestMap().Owners[0][0]
	}
	r.joinAs(member, 0)

	holds := func() (partitions, bytes int) {
		for p := range r.partitions() {
			if g := groupAt(p); r.monitor.consensus.Configuration(g).Votes(check.Node(small)) {
				partitions, bytes = partitions+1, bytes+int(r.monitor.newest[g].Summary().MemoryBytes)
			}
		}
		return partitions, bytes
	}
	overfilled := func() bool { _, bytes := holds(); return bytes >= limit }
	filled := r.eventually(settleLimit, func() bool {
		m := r.newestMap()
		joined, is := m.Member(ring.NodeID(small))
		goal, _ := directory.Goal(m)
		share := len(slices.DeleteFunc(goal.PartitionsOf(joined.ID), m.Spare))
		partitions, _ := holds()
		active := is && joined.State == ring.Active
		othersWait := share < 2 || r.movesWaitForCapacity()
		return overfilled() || (active && partitions == min(share, 1) && othersWait)
	})
	partitions, _ := holds()
	if !filled {
		r.failf(check.MovesFit, "node %v has memory for one partition but holds %d; the controller reports %v", small, partitions, r.monitor.waits)
	} else if r.eventually(overfillTime, overfilled) && overfilled() {
		_, bytes := holds()
		r.failf(check.MovesFit, "moves brought %d bytes to node %v, whose memory limit is %d", bytes, small, limit)
	}
	r.clearStores(check.MovesFit)
	r.checkSettled()
}
