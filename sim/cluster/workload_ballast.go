package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Ballast fills the memory or the volumes before a period of lasting faults, and is deleted or evicted during that period. A faulty
// server then stays full while the healthy core has capacity, and must not make the core refuse data.

const (
	ballastDB = firstEvictedDB + 2
	// ballastValues is how many of its values fill a server.
	ballastValues = 25
	// ballastTime is how long before the faults the writes begin.
	ballastTime = 4 * time.Second
	// amplePercent is the part of a memory limit below which a server certainly has free memory.
	amplePercent = 97
)

// startBallast schedules the ballast for each period of lasting faults, if the plan limits memory or volumes.
func (r *run) startBallast() {
	capacity := cmp.Or(r.plan.Limits.Memory, r.plan.Volume())
	if capacity == 0 || len(r.threads) == 0 || r.plan.Cluster.Fill > 0 {
		return
	}
	chance := r.world.Stream("ballast")
	for _, period := range r.plan.LastingPeriods() {
		r.world.At(max(period.From-ballastTime, 0), func() { r.addBallast(chance, capacity/ballastValues, period.From) })
		remedy := store.Op{Kind: store.Clear, DB: ballastDB, OnlyDB: true}
		if r.plan.Volume() == 0 && r.plan.Work.Evicting == 0 && chance.Chance(0.3) {
			remedy = store.SetEvictionOp(eviction.Setting{Policy: eviction.AllKeysLRU, Databases: 1 << ballastDB}, eviction.AllParts)
			r.world.At(period.To, func() { r.runEverywhere(store.SetEvictionOp(eviction.Setting{}, eviction.AllParts)) })
		}
		r.world.At(period.From+chance.Between(0, time.Second), func() { r.runEverywhere(remedy) })
	}
}

// addBallast writes one value after the other until the given time.
func (r *run) addBallast(chance *sim.Stream, valueBytes int, until time.Duration) {
	if r.world.Now() >= until {
		return
	}
	op := store.Op{Kind: store.Put, DB: ballastDB, Key: fmt.Append(nil, "ballast-", r.world.Now()), Value: make([]byte, valueBytes)}
	next := func(*router.Call) { r.world.After(writePause, func() { r.addBallast(chance, valueBytes, until) }) }
	r.submitAnywhere(chance, &router.Call{Ops: []store.Op{op}, Timeout: time.Second, Done: next})
}

// runEverywhere submits an operation on all partitions, and does not wait for its result.
func (r *run) runEverywhere(op store.Op) {
	call := &router.Call{Ops: []store.Op{op}, Partition: router.Everywhere, Timeout: callerTimeout, Done: func(*router.Call) {}}
	r.world.Send(r.clients[0], router.Submit{Calls: []*router.Call{call}})
}

// refusedDespiteCapacity reports whether a write was refused for lack of memory or disk space, although the committed data
// leaves free capacity on every server. Such a reply is no service.
func (r *run) refusedDespiteCapacity(c *router.Call) bool {
	if c.Err != nil || len(c.Results) == 0 {
		return false
	}
	switch outcomeOf(c.Results) {
	case store.OutOfMemory:
		return !r.excuses(exempt.MemoryAtLimit, slices.ContainsFunc(r.servers, r.mayLackMemory))
	case store.DiskFull:
		return !r.excuses(exempt.FullVolume, slices.ContainsFunc(r.servers, r.mayBeFull))
	}
	return false
}

// mayLackMemory reports whether the committed data of a server's partitions is near its memory limit, or above it.
func (r *run) mayLackMemory(n actors.NodeID) bool {
	held := 0
	for p := range r.groupMap().Owners {
		if r.monitor.consensus.Configuration(groupAt(p)).Has(check.Node(n)) {
			held += r.partitionBytes(p)
		}
	}
	limit := r.memoryLimit(n, r.plan.Limits.Memory)
	return limit > 0 && 100*held >= amplePercent*limit
}
