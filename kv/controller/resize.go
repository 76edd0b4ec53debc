package controller

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// resize takes the next step of a change of the partition count. The controller prepares the change and records its
// end. The coordinator moves the keys.
func (r *round) resize() {
	r.adjustCount()
	switch {
	case r.steps.Resize.Kind == directory.Return:
	case r.m.Founding > 0 && len(r.unprepared(len(r.m.Owners)-r.m.Founding, len(r.m.Owners))) == 0:
		r.steps.Resize.Kind = directory.GroupsStarted // also if the change was canceled
	case !r.m.Resizing():
	case r.m.Resize.Epoch == 0:
		r.prepareResize()
	default:
		r.awaitLayout()
	}
}

// adjustCount adjusts an automatic partition count. It requests more partitions only after the cluster has had too many
// nodes for [Config.Stable], so that nodes which join together cause a single change.
func (r *round) adjustCount() {
	step := directory.ResizeStep{Kind: directory.Grow, Partitions: directory.GrowthDue(r.m)}
	if count := directory.ReturnDue(r.m); count != 0 {
		step = directory.ResizeStep{Kind: directory.Return, Partitions: count}
	}
	if step.Partitions == 0 {
		r.outgrew = 0
		return
	}
	if (step.Partitions == 1 || r.outgrew >= r.config.Stable) && !r.statesChange {
		r.steps.Resize = step
	}
	if step.Partitions > 1 {
		r.outgrew += min(r.elapsed, r.config.Interval)
	}
	r.watch()
}

// prepareResize adds the missing groups, and lets keys move when all groups are ready. Groups are never removed, so it
// adds none while the change has to wait anyway.
func (r *round) prepareResize() {
	count, answers := r.m.Resize.Partitions, map[ring.NodeID]wire.NodeStatus{}
	for _, member := range r.m.Members {
		answers[member.ID] = r.nodes[member.ID].status
	}
	if old := OldClients(r.m, answers); old != "" && !r.m.Resize.Forced {
		r.resizeWaits(fmt.Sprintf("%s: upgrade or stop those programs, or run 'understudy partitions %d --force'", old, count))
		return
	}
	if short := r.state.ResizeShortages(count); len(short) > 0 {
		reason := fmt.Sprintf("node %d lacks memory or disk space: raise --max-memory, free disk space, add nodes, or delete keys", short[0].Node)
		if r.state.LibraryBytes() > 0 {
			reason += " or function libraries, of which each partition holds a copy"
		}
		r.resizeWaits(reason)
		return
	}
	unprepared := r.unprepared(0, len(r.m.Owners))
	switch {
	case len(unprepared) > 0:
	case count > len(r.m.Owners):
		r.addGroups(count)
		return
	default:
		r.steps.Resize.Kind = directory.MoveKeys
		return
	}
	r.watch()
	for _, g := range unprepared {
		away := filter(r.m.Holders(g.Partition), func(id ring.NodeID) bool { return !r.nodes[id].serves() })
		if g.Leader == 0 && len(away) > 0 {
			r.resizeWaits(fmt.Sprintf("%s has no leader without %s", ring.GroupName(g.Partition), directory.NodeNames(away)))
			return
		}
	}
	if away := filter(r.memberIDs(), func(id ring.NodeID) bool { return !r.nodes[id].serves() }); len(away) > 0 && r.m.Founding == 0 {
		r.resizeWaits(fmt.Sprintf("%s is not ready without %s, which must return or be removed",
			ring.GroupName(unprepared[0].Partition), directory.NodeNames(away)))
	} else if r.m.Founding > 0 {
		r.hurry()
	}
}

// addGroups chooses the initial voters of the new groups among the members that have answered in this round. A group
// whose initial voters are mostly gone could never elect a leader, or change its voters.
func (r *round) addGroups(count int) {
	var up []ring.Member
	for _, member := range r.m.Members {
		if r.state.Receives(member.ID) && r.nodes[member.ID].askedAt == r.askedAt {
			up = append(up, member)
		}
	}
	if len(up) < r.m.Replicas {
		r.resizeWaits(fmt.Sprintf("new partitions need %d active nodes, but only %d are up: start or add nodes", r.m.Replicas, len(up)))
		return
	}
	groups, err := directory.NewGroups(r.m, count, up)
	switch {
	case err != nil:
		r.resizeWaits(err.Error())
	case r.statesChange || len(r.steps.Forget) > 0:
		r.watch()
	default:
		r.steps.Resize = directory.ResizeStep{Kind: directory.AddGroups, Groups: groups}
	}
}

// unprepared returns the groups from first to end (exclusive) that lack a leader, or the feature level of the others.
func (r *round) unprepared(first, end int) (groups []survey.Group) {
	level := r.addedLevel()
	for p := first; p < end; p++ {
		if g := r.state.Group(p); g.Leader == 0 || g.Status.Summary.Level < level {
			groups = append(groups, g)
		}
	}
	return groups
}

// awaitLayout finishes the change when any node reports the change's final layout. Coordinators report only committed
// layouts.
func (r *round) awaitLayout() {
	r.watch()
	for _, member := range r.m.Members {
		if l := r.nodes[member.ID].status.Coordinator.Layout; directory.Completes(l, r.m.Resize) {
			r.steps.Resize = directory.ResizeStep{Kind: directory.Finish, Layout: l}
		}
	}
}

func (r *round) memberIDs() (ids []ring.NodeID) {
	for _, member := range r.m.Members {
		ids = append(ids, member.ID)
	}
	return ids
}

// resizeWaits reports why no keys move yet. The reason comes first, so that the limit on waits never drops it.
func (r *round) resizeWaits(reason string) {
	others := r.reasons[:min(len(r.reasons), wire.MaxWaits-1)]
	r.reasons = slices.Insert(others, 0, wire.Wait{Partition: wire.WholeCluster, Reason: reason, Resize: true})
	r.watch()
}

// OldClients names the nodes with Go clients that cannot follow a change of the partition count, or returns "".
func OldClients(m ring.Map, answers map[ring.NodeID]wire.NodeStatus) string {
	var nodes []ring.NodeID
	for _, member := range m.Members {
		if answers[member.ID].OldClients > 0 {
			nodes = append(nodes, member.ID)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return "Go clients of an earlier release, which cannot follow the change, are connected to " + directory.NodeNames(nodes)
}
