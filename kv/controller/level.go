package controller

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// raiseLevel raises the feature level in two steps. First the map is raised to the level that the binaries of all
// members support. Then the partitions are raised, once every member's data directory refuses to start with an older
// binary. A new cluster does not wait for members that have never started, because the others refuse them if they
// arrive with an older binary. If a member holds the level, the first step is left to the operator.
func (r *round) raiseLevel() {
	known, onDisk := uint64(store.Level), r.m.Level
	knownIfNew, onDiskIfNew, isHeld := known, onDisk, false
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		known, onDisk = min(known, n.status.Level), min(onDisk, n.status.DiskLevel)
		isHeld = isHeld || n.status.HoldsLevel
		if !r.neverStarted(member) {
			knownIfNew, onDiskIfNew = min(knownIfNew, n.status.Level), min(onDiskIfNew, n.status.DiskLevel)
		}
	}
	if r.m.Level == store.FirstLevel {
		known = knownIfNew
	} else if isHeld {
		known = min(known, r.m.Level)
	}
	if known > r.m.Level {
		r.steps.Level = known
		r.steps.MatchDirectory = r.m.Level == store.FirstLevel && known >= store.FidelityLevel
		if r.steps.MatchDirectory && r.isNew() {
			r.steps.Balance = &ring.Balance{Mode: ring.BalanceOn}
		}
		return
	}
	added := r.addedLevel()
	for p := range r.m.Owners {
		g := r.state.Group(p)
		level := max(g.Status.Summary.Level, store.FirstLevel)
		switch first := level == store.FirstLevel; {
		case level >= r.m.Level:
		case g.Leader == 0:
			r.watch()
		case level < added && p >= r.m.InitialPartitions() && onDisk < r.m.Level:
			r.send(g.Leader, p, message.Request{Body: store.RaisePartition(added, p, r.m.InitialPartitions())})
			r.hurry()
		case onDisk == r.m.Level || (first && onDiskIfNew == r.m.Level):
			r.send(g.Leader, p, message.Request{Body: store.RaisePartition(r.m.Level, p, r.m.InitialPartitions())})
			r.watch()
			if p >= r.m.InitialPartitions() {
				r.hurry()
			}
		case first && knownIfNew == r.m.Level: // the nodes are still storing the map, and are not ready until this is done
			r.hurry()
		case known == r.m.Level:
			r.watch()
		}
	}
}

// isNew distinguishes a new cluster from a cluster that is upgraded from the first feature level. Go clients can write a little
// before the feature level is raised.
func (r *round) isNew() bool {
	const firstWrites = 64 << 10
	hasData := func(member ring.Member) bool { return r.state.Status(member.ID).DataBytes() > firstWrites }
	return r.m.AutoRules || !slices.ContainsFunc(r.m.Members, hasData)
}

// addedLevel returns the feature level that an added group needs, and to which it may be raised even while a member is
// silent. That is safe because only a node that has stored a map of [store.LayoutLevel] starts such a group, and a level
// that any partition has reached is already recorded on all disks.
func (r *round) addedLevel() uint64 {
	level := uint64(store.LayoutLevel)
	for p := range r.m.Owners {
		level = max(level, r.state.Group(p).Status.Summary.Level)
	}
	return level
}

// neverStarted reports whether an initial member has never started a replica. That is so if every running initial
// member reports that it has never recorded the member's disk, which is a precondition for starting one. An initial
// member that has started and is now silent cannot report this, but it blocks the feature level anyway.
func (r *round) neverStarted(member ring.Member) bool {
	if member.Nonce != 0 || slices.ContainsFunc(r.m.DirectoryFounders, r.m.WasRemoved) { // a removed initial member may have recorded the disk
		return false
	}
	witnessed := false
	for _, other := range r.m.Members {
		if n := r.nodes[other.ID]; other.Nonce == 0 && n.status.Recovered {
			if !n.neverMet(member.ID) {
				return false
			}
			witnessed = true
		}
	}
	return witnessed
}

// neverMet reports whether the status of n shows that it has never recorded the disk of another member.
func (n *node) neverMet(other ring.NodeID) bool {
	return slices.ContainsFunc(n.status.Hearings, func(h wire.Hearing) bool {
		return ring.NodeID(h.Node) == other && h.NeverMet
	})
}
