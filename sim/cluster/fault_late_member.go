package cluster

import (
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// firstLevelLimit is how long an undisturbed new cluster may take to reach the newest feature level.
const firstLevelLimit = 5 * time.Second

// watchFirstLevel checks that a new cluster offers all commands without an initial member that has never started, in
// plans in which nothing else happens until then.
func (r *run) watchFirstLevel() {
	p := &r.plan
	early := slices.DeleteFunc(slices.Clone(p.Strikes), func(s plan.Strike) bool { return s.At > firstLevelLimit })
	absent := len(early) == 1 && early[0].At == 0 && early[0].Kind == plan.Crash
	harmful := func(condition string) bool { return !strings.HasPrefix(condition, "workload.") }
	calm := !slices.ContainsFunc(p.Conditions(), harmful) && p.Network.Latency+p.Disk.Sync <= 20*time.Millisecond
	if !absent || !calm || p.Elastic.Start != plan.FromMembers || p.Cluster.Replication < safeFactor {
		return
	}
	r.world.At(firstLevelLimit, func() {
		for i := range p.Cluster.Partitions {
			if store := r.monitor.newest[groupAt(i)]; store == nil || store.Summary().Level < r.newestLevel() {
				r.failf(check.FirstLevelReached, "%v has not reached feature level %d after %v, although a majority of nodes has started", groupAt(i), r.newestLevel(), firstLevelLimit)
				return
			}
		}
	})
}

// tooLate reports whether n is an initial member that has never started a replica, and at least half of the other
// initial members were removed. They may have been the only nodes that knew an earlier disk of n.
func (r *run) tooLate(n actors.NodeID) bool {
	m, removed := r.newestMap(), 0
	for _, other := range r.places.Members {
		if other.ID != ring.NodeID(n) && m.WasRemoved(other.ID) {
			removed++
		}
	}
	return r.isFounder(n) && r.newestJournal(n) == "" && 2*removed >= len(r.places.Members)-1
}

// rejoin follows the advice that such a member gives when it halts: its machine joins as a new node.
func (r *run) rejoin(n actors.NodeID) {
	if !slices.Contains(r.servers, n) || slices.Contains(r.fleet.lost, n) {
		return
	}
	r.retire(n)
	r.noteLoss(n)
	r.joinAs(ring.Member{Address: r.fleet.addresses[n]}, 0)
}
