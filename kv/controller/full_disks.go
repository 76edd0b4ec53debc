package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A full disk stops all partitions of its node from growing, so that their data keeps all its copies. If it stays full while
// other nodes have ample space, that is worse than the node's death. The controller then marks the member as left behind: see
// [ring.Member.LeftBehind]. Only the states of the disks decide, because no node knows what has filled its volume.

// A diskHistory is what the controller remembers about the space on one member's disk.
type diskHistory struct {
	known bool           // this controller has had a report
	state wire.DiskState // the last report, which also holds while the node restarts
	// fullFor is for how long the disk has been full, and freeFor is for how long it has had free space since. A brief recovery does not
	// reset fullFor, because each compaction frees a little.
	fullFor, freeFor time.Duration
}

func (h *diskHistory) isFull() bool { return h.state >= wire.DiskFull }

func (h *diskHistory) isExhausted() bool { return h.state >= wire.DiskExhausted }

// fullPeriod is how long a disk must be full before its node is left behind, and how long it must have ample space before
// the node counts again.
func (r *round) fullPeriod() time.Duration { return r.config.Stable / 2 }

// diskState returns the current state of a node's disk, if that is known. A node whose answers are lost or too late may still
// announce a full disk to the leaders, which then refuse data. The controller learns of that disk from the nodes that hear it.
func (r *round) diskState(n *node) (state wire.DiskState, isKnown bool) {
	if n.answers() {
		return n.status.Disk.State, n.status.Recovered
	}
	for _, witness := range r.m.Members {
		if h := reach.HearingOf(r.nodes[witness.ID].status.Hearings, n.ID); !h.Silent {
			state = max(state, h.Disk)
		}
	}
	return state, state >= wire.DiskFull
}

// observeSpace updates the history of each disk.
func (r *round) observeSpace() {
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		state, isKnown := r.diskState(n)
		if !isKnown {
			continue
		}
		h := &n.space
		wasFull := h.isFull()
		h.known, h.state = true, state
		switch {
		case h.isFull() != wasFull:
			h.freeFor = 0
		case h.isFull():
			h.fullFor += r.elapsed
		default:
			h.freeFor += r.elapsed
		}
		if h.freeFor >= r.fullPeriod() {
			h.fullFor = 0
		}
		if h.isExhausted() {
			n.noLeadersUntil = max(n.noLeadersUntil, r.now+r.fullPeriod())
		}
		if h.isFull() || h.fullFor > 0 || n.LeftBehind {
			r.watch()
		}
	}
}

// isLeftBehind returns the LeftBehind mark that the map should have for n.
func (r *round) isLeftBehind(n *node) bool {
	switch _, isKnown := r.diskState(n); {
	case r.m.Level < store.FidelityLevel || !isKnown:
		return n.LeftBehind
	case n.LeftBehind:
		return !r.hasRecovered(n) && !r.fillsWithOthers(n, wire.DiskFull)
	}
	return n.space.fullFor >= r.fullPeriod() && r.isFullAlone(n)
}

// isFullAlone reports whether the disks are in states that leave n behind if they last.
func (r *round) isFullAlone(n *node) bool {
	return n.space.isFull() && r.majorityHasSpace(n) && !r.fillsWithOthers(n, wire.DiskLow) && !r.isBeingRelieved(n)
}

// awaitsMark reports whether any member is about to be left behind.
func (r *round) awaitsMark() bool {
	return r.m.Level >= store.FidelityLevel && slices.ContainsFunc(r.m.Members, func(member ring.Member) bool {
		n := r.nodes[member.ID]
		_, isKnown := r.diskState(n)
		return !n.LeftBehind && isKnown && r.isFullAlone(n)
	})
}

// isBeingRelieved reports whether n is one of several full nodes whose keys are moving to more partitions, and still has the
// space for that move. The new nodes of a full cluster have ample space, but the old nodes stay full for a while.
func (r *round) isBeingRelieved(n *node) bool {
	grows := r.m.Resizing() && r.m.Resize.Partitions > r.m.Partitions()
	hasSlack := n.space.state == wire.DiskFull && n.status.Disk.Spare > 1
	isShortToo := func(id ring.NodeID) bool { return id != n.ID && r.nodes[id].space.state >= wire.DiskLow }
	return grows && hasSlack && slices.ContainsFunc(r.memberIDs(), isShortToo)
}

// hasRecovered reports whether a node that was left behind has free space again, and has caught up. A disk that is still nearly
// full has to wait longer, because each relapse makes writes fail for a moment.
func (r *round) hasRecovered(n *node) bool {
	needed := r.fullPeriod()
	if n.space.state != wire.DiskOK {
		needed = recoveryPeriods * r.config.Stable
	}
	isBehind := func(p int) bool {
		g := r.state.Group(p)
		replica, _ := n.status.Replica(p)
		canFollow := replica.Raft.Leader != 0 && replica.Stopped == "" && !replica.Raft.Damaged
		return canFollow && g.Leader != 0 && !slices.Contains(g.Healthy, n.ID)
	}
	return n.space.freeFor >= needed && !slices.ContainsFunc(r.m.PartitionsOf(n.ID), isBehind)
}

// majorityHasSpace reports whether a majority of the owners has ample space in any partition of n. Any free space is enough beside
// an exhausted disk, which is about to fail anyway.
func (r *round) majorityHasSpace(n *node) bool {
	worst := wire.DiskOK
	if n.space.isExhausted() {
		worst = wire.DiskLow
	}
	hasSpace := func(id ring.NodeID) bool { return r.nodes[id].serves() && r.nodes[id].space.state <= worst }
	return slices.ContainsFunc(r.ownerSets(n), func(owners []ring.NodeID) bool {
		return 2*len(filter(owners, hasSpace)) > len(owners)
	})
}

// fillsWithOthers reports whether the disks of all owners have reached a state in any partition of n. That partition needs
// these nodes, and it needs their remaining space for deletions. An owner that has not reported yet changes no decision: it
// counts as short of space only for a node that is not marked, and only beside another such owner.
func (r *round) fillsWithOthers(n *node, state wire.DiskState) bool {
	return slices.ContainsFunc(r.ownerSets(n), func(owners []ring.NodeID) bool {
		short := len(filter(owners, func(id ring.NodeID) bool { return r.nodes[id].space.state >= state }))
		unknown := len(filter(owners, func(id ring.NodeID) bool { return !r.nodes[id].space.known }))
		return short == len(owners) || (!n.LeftBehind && short > 1 && short+unknown == len(owners))
	})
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
// up its grace period while its disk is full, and regains none of it until ample space has lasted.
func (r *round) downtimeAfter(n *node, served time.Duration) time.Duration {
	switch h := &n.space; {
	case !n.LeftBehind || (h.state == wire.DiskOK && h.freeFor >= r.fullPeriod()):
		return max(n.counted-served, 0)
	case !h.isFull():
		return n.counted
	}
	return min(n.counted+r.elapsed, r.m.Settings.Grace)
}
