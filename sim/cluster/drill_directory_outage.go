package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// checkWithoutDirectory stops a majority of the directory group in a settled cluster, provided that some partition
// keeps its own majority. That partition must keep accepting writes. A quarter of the plans do this.
func (r *run) checkWithoutDirectory() {
	if len(r.violations) > 0 || r.excuses(exempt.SampledDrill, !r.plan.Seed.Stream("outage").Chance(0.25)) {
		return
	}
	if r.excuses(exempt.DrillLacksPrecondition, !r.whole() || len(r.fleet.lost) > 0) {
		return
	}
	locked := r.writeWithoutDirectory()
	if locked >= 0 && len(r.violations) == 0 {
		// The workload's last calls have timed out by now, so no round is left for a second outage to interrupt.
		r.checkLocksReleased()
		locked = r.writeWithoutDirectory()
	}
	if locked >= 0 {
		r.failf(check.Progress, "%v has a majority, but stays locked while the directory group has no majority", groupAt(locked))
	}
}

// writeWithoutDirectory runs one outage. If partition 0 loses its majority too, a round that is under way cannot release
// its locks. It returns the partition that has refused the write while it held such locks, or -1.
func (r *run) writeWithoutDirectory() (locked int) {
	m := r.newestMap()
	for p, owners := range m.Owners[:m.Partitions()] {
		others := ring.Without(m.DirectoryOwners, owners)
		stopped := slices.Concat(others, ring.Without(m.DirectoryOwners, others))[:(len(m.DirectoryOwners)+1)/2]
		keepsMajority := func(group []ring.NodeID) bool { return 2*len(ring.Without(group, stopped)) > len(group) }
		if !keepsMajority(owners) {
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
		r.probe(r.clients[0], p, r.world.Now()+healLimit, writable)
		locked = -1
		switch {
		case r.waitFor(func() bool { return writable[p] }, healLimit):
		case r.excuses(exempt.InterruptedRound, !keepsMajority(m.Owners[0]) && r.monitor.rounds.Locked(p)):
			locked = p
		default:
			r.failf(check.Progress, "%v has a majority, but accepts no writes while the directory group has no majority", groupAt(p))
		}
		for _, id := range stopped {
			r.boot(actors.NodeID(id))
		}
		r.world.RunUntil(r.over, idleTime)
		r.checkSettled()
		return locked
	}
	r.exemptions.Note(exempt.DrillLacksPrecondition)
	return -1
}
