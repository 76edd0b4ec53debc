package node

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A node that has just joined cannot distinguish a member from an old copy of that member's disk. If it recorded the
// copy's run, it would take part in groups with the copy, and later declare the original outdated. So it records no run
// until two members have introduced the others: each sends the runs that it has recorded, and the new node adopts them.
// Every member is then covered by a witness other than itself, and has to prove that run.
//
// The wait costs no availability. A node that has recorded no run has exchanged no Raft message, so it holds
// nothing. It can receive replicas only while the directory group has a majority, which is two members or more.

// introduction returns the encoded runs that this node has recorded, if a member may be waiting for them.
func (h *heartbeats) introduction(m *member) string {
	if !m.stranger || (m.hearing.Silent && m.run != 0) || h.cluster.Level < store.LargeLevel {
		return ""
	}
	var record []nodeRuns
	for _, id := range slices.Sorted(maps.Keys(h.runs.met)) { // any order: sorted
		if id != m.id {
			record = append(record, h.runs.of(id, h.runs.met[id]))
		}
	}
	return string(encodeRuns(record))
}

// needsIntroductions reports whether this node must not record a run yet. It does not wait for releases below
// feature level 4, which send no introductions, nor for a second witness if the directory group has one replica.
func (h *heartbeats) needsIntroductions() bool {
	if len(h.runs.met) > 0 || h.isFounder() {
		return false
	}
	self := ring.NodeID(h.owner.Node)
	hasWitnesses := h.cluster.Level >= store.LargeLevel && len(h.cluster.DirectoryOwners) > 1
	started := func(p int) bool { return !h.cluster.IsFounding(p) }
	ownsReplica := h.cluster.Owns(self, ring.Directory) || slices.ContainsFunc(h.cluster.PartitionsOf(self), started)
	return hasWitnesses && !ownsReplica
}

// receiveIntroduction keeps the runs that a member has sent. With the runs from a second member it writes them
// as one record, so a restart finds all or none.
func (h *heartbeats) receiveIntroduction(ctx actors.Context, from *member, b Heartbeat) {
	record, err := decodeRuns([]byte(b.Introduction))
	if err != nil || len(h.runs.unsynced) > 0 {
		return
	}
	from.introduced = record
	witnesses, runs := 0, map[actors.NodeID]nodeRuns{}
	for _, m := range h.members {
		if m.introduced != nil {
			witnesses++
		}
		for _, of := range m.introduced {
			// If the witnesses disagree, the witness with the lowest ID wins. If its own disk is an old copy, it names
			// an earlier run, which the introduced member can also prove.
			if _, known := runs[of.Node]; !known && of.Node != m.id && h.member(of.Node) != nil {
				runs[of.Node] = of
			}
		}
	}
	if witnesses < 2 || len(runs) == 0 {
		return
	}
	record = nil
	for i := range h.members {
		m := &h.members[i]
		if of, known := runs[m.id]; known {
			record = append(record, of)
		}
		m.introduced = nil
	}
	h.runs.inheriting = true
	h.writeRuns(ctx, record, 1)
}
