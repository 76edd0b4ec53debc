package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A full disk stops all partitions of its node from growing, so that their data keeps all its copies. If it stays full while
// other nodes have ample room, that is worse than the node's death. The controller then marks the member as left behind: see
// [ring.Member.LeftBehind]. Only the states of the disks decide, because no node knows what has filled its volume.

// A diskHistory is what the controller remembers about the space on one member's disk.
type diskHistory struct {
	wasFull bool // in the last round
	// fullFor is for how long the disk has been full, and freeFor is for how long it has had room since. Brief room does not
	// reset fullFor, because each compaction frees a little.
	fullFor, freeFor time.Duration
}

// diskState returns the state of a node's disk. It is DiskOK if the node does not answer.
func (n *node) diskState() wire.DiskState { return n.status.Disk.State }

// fullPeriod is how long a disk must be full before its node is left behind, and how long it must have ample room before
// the node counts again.
func (r *round) fullPeriod() time.Duration { return r.config.Stable / 2 }

// observeSpace updates the history of each disk.
func (r *round) observeSpace() {
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		if !n.status.Recovered {
			continue
		}
		h, isFull := &n.space, n.diskState() >= wire.DiskFull
		switch {
		case isFull != h.wasFull:
			h.wasFull, h.freeFor = isFull, 0
		case isFull:
			h.fullFor += r.elapsed
		default:
			h.freeFor += r.elapsed
		}
		if h.freeFor >= r.fullPeriod() {
			h.fullFor = 0
		}
		if isFull || h.fullFor > 0 || n.LeftBehind {
			r.watch()
		}
	}
}

// isLeftBehind returns the LeftBehind mark that the map should have for n.
func (r *round) isLeftBehind(n *node) bool {
	switch {
	case r.m.Level < kv.FidelityLevel || !n.status.Recovered:
		return n.LeftBehind
	case n.LeftBehind:
		return !r.hasRecovered(n) && !r.fillsWithOthers(n, wire.DiskFull)
	}
	staysFull := n.space.wasFull && n.space.fullFor >= r.fullPeriod()
	return staysFull && r.majorityHasRoom(n) && !r.fillsWithOthers(n, wire.DiskLow)
}

// hasRecovered reports whether a node that was left behind has room again, and has caught up. A disk that is still nearly
// full has to wait longer, because each relapse makes writes fail for a moment.
func (r *round) hasRecovered(n *node) bool {
	needed := r.fullPeriod()
	if n.diskState() != wire.DiskOK {
		needed = recoveryPeriods * r.config.Stable
	}
	isBehind := func(p int) bool {
		g := r.group(p)
		replica, _ := n.status.Replica(p)
		canFollow := replica.Raft.Leader != 0 && replica.Stopped == "" && !replica.Raft.Damaged
		return canFollow && g.leader != 0 && !slices.Contains(g.healthy, n.ID)
	}
	return n.space.freeFor >= needed && !slices.ContainsFunc(r.m.PartitionsOf(n.ID), isBehind)
}

// majorityHasRoom reports whether a majority of the owners has ample room in any partition of n.
func (r *round) majorityHasRoom(n *node) bool {
	hasRoom := func(id ring.NodeID) bool { return r.nodes[id].serves() && r.nodes[id].diskState() == wire.DiskOK }
	return slices.ContainsFunc(r.ownerSets(n), func(owners []ring.NodeID) bool {
		return 2*len(filter(owners, hasRoom)) > len(owners)
	})
}

// fillsWithOthers reports whether the disks of all owners have reached a state in any partition of n. That partition needs
// these nodes, and it needs their remaining space for deletions.
func (r *round) fillsWithOthers(n *node, state wire.DiskState) bool {
	isBetter := func(id ring.NodeID) bool { return r.nodes[id].diskState() < state }
	return slices.ContainsFunc(r.ownerSets(n), func(owners []ring.NodeID) bool { return !slices.ContainsFunc(owners, isBetter) })
}

// ownerSets returns the owners of each partition of n. A node without partitions is compared with all members.
func (r *round) ownerSets(n *node) (sets [][]ring.NodeID) {
	for _, p := range slices.DeleteFunc(r.m.PartitionsOf(n.ID), r.m.Spare) {
		sets = append(sets, r.m.Owners[p])
	}
	if len(sets) == 0 {
		sets = append(sets, r.memberIDs())
	}
	return sets
}

// downtimeAfter returns the downtime of a node that has been serving for another period. A node that is left behind uses
// up its grace period while its disk is full, and regains none of it while the disk is nearly full.
func (r *round) downtimeAfter(n *node, served time.Duration) time.Duration {
	switch state := n.diskState(); {
	case !n.LeftBehind || state == wire.DiskOK:
		return max(n.counted-served, 0)
	case state == wire.DiskLow:
		return n.counted
	}
	return min(n.counted+r.elapsed, r.m.Settings.Grace)
}
