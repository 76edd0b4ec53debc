package controller

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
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
	if short := ResizeShortages(r.m, count, answers); len(short) > 0 {
		reason := fmt.Sprintf("node %d lacks memory or disk space: raise --max-memory, free disk space, add nodes, or delete keys", short[0].Node)
		if libraryBytes(r.m, answers) > 0 {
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
		away := filter(r.m.Holders(g.p), func(id ring.NodeID) bool { return !r.nodes[id].serves() })
		if g.leader == 0 && len(away) > 0 {
			r.resizeWaits(fmt.Sprintf("%s has no leader without %s", ring.GroupName(g.p), directory.NodeNames(away)))
			return
		}
	}
	if away := filter(r.memberIDs(), func(id ring.NodeID) bool { return !r.nodes[id].serves() }); len(away) > 0 && r.m.Founding == 0 {
		r.resizeWaits(fmt.Sprintf("%s is not ready without %s, which must return or be removed",
			ring.GroupName(unprepared[0].p), directory.NodeNames(away)))
	} else if r.m.Founding > 0 {
		r.hurry()
	}
}

// addGroups chooses the initial voters of the new groups among the members that have answered in this round. A group
// whose initial voters are mostly gone could never elect a leader, or change its voters.
func (r *round) addGroups(count int) {
	var up []ring.Member
	for _, member := range r.m.Members {
		if n := r.nodes[member.ID]; n.State == ring.Active && !n.Failing() && n.available() && n.askedAt == r.askedAt {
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
func (r *round) unprepared(first, end int) (groups []group) {
	level := r.addedLevel()
	for p := first; p < end; p++ {
		if g := r.group(p); g.leader == 0 || g.status.Summary.Level < level {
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

// ResizeShortages returns the nodes that lack the memory or disk space for a change to count partitions, based on the
// members' statuses. It assumes that keys are spread evenly. A node's data then grows or shrinks steadily during the
// change, so only its final size matters, and a full node is no obstacle unless its data grows. Each new partition also
// gets a copy of the function libraries. A node that has not answered counts as unlimited.
func ResizeShortages(m ring.Map, count int, answers map[ring.NodeID]wire.NodeStatus) (list []Shortage) {
	var total balance.Weight
	answer := func(id ring.NodeID) wire.NodeStatus { return answers[id] }
	weights := balance.PartitionWeights(m, balance.ReplicaWeights(m, answer), answer)
	for _, w := range weights {
		total = total.Plus(w)
	}
	before, after := sharesOf(m, m.Partitions()), sharesOf(m, count)
	libraries := float64(libraryBytes(m, answers))
	fillable := balance.OptionalShare
	if count > m.Partitions() {
		// The existing groups move to their places under the new count while the keys move.
		placed := placedShares(m, count, answers)
		for _, member := range m.Members {
			id, status := member.ID, answers[member.ID]
			if placed != nil {
				after[id] = min(after[id], placed[id])
			}
			if float64(status.DataBytes()) > balance.OptionalShare*float64(status.MaxMemory) && status.MaxMemory > 0 {
				fillable = 1 // the change is the way to relieve this node
			}
		}
	}
	for _, member := range m.Members {
		id, status := member.ID, answers[member.ID]
		if after[id] == 0 || member.LeftBehind {
			continue
		}
		memory := uint64((float64(total.Memory) + libraries*float64(count-m.Partitions())) * after[id])
		grows := after[id] > before[id]
		if libraries > 0 {
			grows = float64(memory) > float64(total.Memory)*before[id]
		}
		// A new snapshot is written before the previous one is removed, so a partition's growth counts twice.
		largestGrowth := 1/float64(count) - 1/float64(m.Partitions())
		share := max(after[id]-before[id], 0) + max(largestGrowth, 0)
		if before[id] > 0 && largestGrowth < 0 {
			share = max(share+largestGrowth, 0)
		}
		disk := uint64(float64(total.Disk) * share)
		var sizes string
		switch {
		case status.Disk.State >= wire.DiskFull && count < m.Partitions():
			sizes = fmt.Sprintf("the disk of node %d is full, and fewer partitions need more space", id)
		case status.MaxMemory > 0 && grows && float64(memory) > fillable*float64(status.MaxMemory):
			sizes = fmt.Sprintf("node %d would need %s, which is more than %.0f%% of its --max-memory of %s (it holds %s now)",
				id, mebibytes(memory), 100*fillable, mebibytes(status.MaxMemory), mebibytes(status.DataBytes()))
			if libraries > 0 {
				sizes += ", including " + mebibytes(uint64(libraries*float64(count)*after[id])) + " for function libraries"
			}
		case status.Disk.Capacity > 0 && disk > status.Disk.Room:
			sizes = fmt.Sprintf("node %d would need %s more disk space, but its volume has room for only %s",
				id, mebibytes(disk), mebibytes(status.Disk.Room))
		default:
			continue
		}
		list = append(list, Shortage{Node: id, Sizes: sizes})
	}
	return list
}

// libraryBytes returns the memory that the function libraries take in one partition.
func libraryBytes(m ring.Map, answers map[ring.NodeID]wire.NodeStatus) (bytes uint64) {
	for _, id := range m.Holders(0) {
		if member, _ := m.Member(id); !member.LeftBehind {
			replica, _ := answers[id].Replica(0)
			bytes = max(bytes, replica.Summary.LibraryBytes)
		}
	}
	return bytes
}

// sharesOf returns the fraction of all keys that each node holds with count partitions. Existing groups stay where they
// are, and missing groups go to the active members that are up.
func sharesOf(m ring.Map, count int) map[ring.NodeID]float64 {
	held := map[ring.NodeID]int{}
	for p := range min(count, len(m.Owners)) {
		for _, id := range m.Holders(p) {
			held[id]++
		}
	}
	if count > len(m.Owners) {
		groups, _ := directory.NewGroups(m, count, upMembers(m)) // with too few nodes, the change waits anyway
		for _, g := range groups {
			for _, id := range g.To {
				held[id]++
			}
		}
	}
	shares := map[ring.NodeID]float64{}
	for _, member := range m.Members {
		shares[member.ID] = float64(held[member.ID]) / float64(count)
	}
	return shares
}

// placedShares is [sharesOf] for all groups in their target placement. It returns nil if too few members are up.
func placedShares(m ring.Map, count int, answers map[ring.NodeID]wire.NodeStatus) map[ring.NodeID]float64 {
	owners, err := ring.Place(ring.Config{Members: upMembers(m), Partitions: count, Replicas: m.Replicas})
	if err != nil {
		return nil
	}
	goal, ok := balance.Grown(m, count, nil, func(id ring.NodeID) wire.NodeStatus { return answers[id] })
	if ok && len(goal.Balance.Exceptions) > 0 {
		owners = goal.Owners[:count]
	}
	held := map[ring.NodeID]int{}
	for _, id := range slices.Concat(owners...) {
		held[id]++
	}
	shares := map[ring.NodeID]float64{}
	for _, member := range m.Members {
		shares[member.ID] = float64(held[member.ID]) / float64(count)
	}
	return shares
}

func upMembers(m ring.Map) []ring.Member {
	return slices.DeleteFunc(slices.Clone(m.Members), func(member ring.Member) bool { return member.State != ring.Active || member.Failing() })
}
