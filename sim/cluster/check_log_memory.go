package cluster

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// watchLogMemory checks that the logs of each server stay within their share, if the plan sets one. It leaves out the entries
// that are not durable and the values that a snapshot keeps, because one command of a plan may exceed the whole share.
func (r *run) watchLogMemory() {
	share := logBytes(r.plan.Limits)
	if share == 0 {
		return
	}
	reports := map[actors.NodeID]map[raft.GroupID]peer.LogMemory{}
	r.world.Observe(sim.KindsOf(sim.Restarted), func(e *sim.Event) { delete(reports, e.Node) })
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		report, is := e.Message.(peer.LogMemory)
		if !is {
			return
		}
		if reports[e.Node] == nil {
			reports[e.Node] = map[raft.GroupID]peer.LogMemory{}
		}
		reports[e.Node][report.Group] = report
		if report.Long > share/4 && !r.excuses(exempt.UnsyncedEntries, report.Unsynced) {
			r.failf(check.LogsWithinShare, "node %v keeps %d bytes of durable long entries of group %d in memory; all its logs may use %d bytes",
				e.Node, report.Long, report.Group, share)
		}
		replaceable, state := 0, 0
		for _, m := range reports[e.Node] { // any order: a sum
			replaceable += m.Replaceable
			state += m.State
		}
		if replaceable > 4*share && !r.excuses(exempt.OversizedState, replaceable <= state/20) {
			r.failf(check.LogsWithinShare, "node %v takes no snapshot although that would free %d bytes; its logs may use %d bytes, and its data takes %d",
				e.Node, replaceable, share, state)
		}
	})
}
