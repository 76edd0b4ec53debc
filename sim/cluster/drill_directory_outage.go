package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// checkWithoutDirectory stops a majority of the directory group in a settled cluster, provided that some partition
// keeps its own majority. That partition must keep accepting writes. A quarter of the plans do this.
func (r *run) checkWithoutDirectory() {
	m := r.newestMap()
	if !r.plan.Seed.Stream("outage").Chance(0.25) || len(r.violations) > 0 || !r.whole() || len(r.fleet.lost) > 0 {
		return
	}
	for p, owners := range m.Owners[:m.Partitions()] {
		others := ring.Without(m.DirectoryOwners, owners)
		stopped := slices.Concat(others, ring.Without(m.DirectoryOwners, others))[:(len(m.DirectoryOwners)+1)/2]
		if 2*len(ring.Without(owners, stopped)) <= len(owners) {
			continue
		}
		if r.plan.Resizes() { // with an outdated layout, a write may go to a group without a majority and have to wait
			r.checkProgress()
		}
		r.world.Note("the directory loses its majority")
		for _, id := range stopped {
			r.world.Crash(actors.NodeID(id))
		}
		r.world.RunUntil(r.over, idleTime)
		writable := map[int]bool{}
		r.probe(p, r.world.Now()+healLimit, writable)
		if !r.waitFor(func() bool { return writable[p] }, healLimit) {
			r.failf(check.Progress, "%v has a majority, but accepts no writes while the directory group has no majority", groupAt(p))
		}
		for _, id := range stopped {
			r.boot(actors.NodeID(id))
		}
		r.world.RunUntil(r.over, idleTime)
		r.checkSettled()
		return
	}
}
