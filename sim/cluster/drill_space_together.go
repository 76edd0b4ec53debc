package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// maxAwaitedGrace is the longest grace period whose end a drill waits for.
const maxAwaitedGrace = 10 * time.Second

// crowdTogether makes another process fill the volumes of all replicas of the first partition, for longer than the grace
// period. The partition must refuse new data and keep every copy, even if other servers have space.
func (f *filling) crowdTogether() {
	r := f.run
	if r.excuses(exempt.DrillLacksPrecondition, !r.elastic() || r.plan.Elastic.Grace > maxAwaitedGrace) {
		return
	}
	r.checkSettled()
	holders, key := r.holdersOf(0), r.keyIn(0)
	var lifts []func()
	for _, n := range holders {
		lifts = append(lifts, r.keepDiskFull(n))
	}
	r.world.RunUntil(r.over, r.plan.Elastic.Grace+reportAge)
	for _, n := range holders {
		if member, _ := r.newestMap().Member(ring.NodeID(n)); member.LeftBehind || !slices.Contains(r.holdersOf(0), n) {
			r.failf(check.DiskLimited, "%v gave up its copy on node %v, although the volumes of all its replicas filled together", groupAt(0), n)
		}
	}
	if f.putEmpty(key) {
		r.failf(check.DiskLimited, "%v accepts writes that add data, although the volumes of all its replicas are full", groupAt(0))
	}
	r.insist(check.DiskLimited, 0, store.Op{Kind: store.Delete, Key: key}, store.OK)
	if !r.waitHealed(func() bool { return r.monitor.consensus.Converged(groupAt(0)) == nil }, healLimit) {
		r.failf(check.DiskLimited, "a replica of %v stays behind, although the volumes of all its replicas filled together", groupAt(0))
	}
	for _, lift := range lifts {
		lift()
	}
	f.demandGrowth("another process freed space on the volumes")
	r.checkSettled()
}
