package cluster

import (
	"cmp"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// This file calculates whether data fits into the servers' memory. It uses the contents of the stores and the
// percentages in the manual, and neither the nodes' reports nor the code of the controller or the coordinator.

const (
	// reservePercent is the part of a memory limit that moves may fill if nothing requires them.
	reservePercent = 90
	// healedPercent is the part that automatic healing may fill.
	healedPercent = 85
	// overshootPercent is the part that they may fill to restore copies, or to finish a change of the partition count.
	overshootPercent = 110
	// longValuePercent is the part that the second copy of a long value may take beyond the limit.
	longValuePercent = 25
)

// loads holds how many bytes of memory each server's data takes.
type loads map[ring.NodeID]int

func (l loads) add(servers []ring.NodeID, bytes int) {
	for _, id := range servers {
		l[id] += bytes
	}
}

// partitionBytes returns the memory that one replica of a partition takes.
func (r *run) partitionBytes(p int) int {
	if state := r.monitor.newest[groupAt(p)]; state != nil {
		return int(state.Summary().MemoryBytes)
	}
	return 0
}

// loadsOf returns the loads of a placement.
func (r *run) loadsOf(owners [][]ring.NodeID) loads {
	l := loads{}
	for p := range owners {
		l.add(owners[p], r.partitionBytes(p))
	}
	return l
}

// limitOf returns the memory limit of a server.
func (r *run) limitOf(id ring.NodeID) int {
	return r.memoryLimit(actors.NodeID(id), r.plan.Limits.Memory)
}

func (r *run) runs(id ring.NodeID) bool { return slices.Contains(r.servers, actors.NodeID(id)) }

// nothingFits reports whether replicas or keys have yet to move, and the memory limit admits none of them.
func (r *run) nothingFits() bool {
	m := r.newestMap()
	goal, err := directory.Goal(m)
	if r.plan.Limits.Memory == 0 || err != nil || len(m.Moves) > 0 {
		return false
	}
	waiting := m.Resizing()
	for p := range m.Owners {
		for _, id := range ring.Without(goal.Owners[p], m.Owners[p]) {
			if !r.runs(id) {
				continue
			}
			if r.replicaFits(m, goal, p, id) {
				return false
			}
			waiting = true
		}
	}
	return waiting && (!m.Resizing() || r.keysCannotFit(m))
}

// replicaFits reports whether the manual promises a server's new replica of partition p its room. A missing third copy may go to any
// server.
func (r *run) replicaFits(m, goal ring.Map, p int, id ring.NodeID) bool {
	held, size := r.loadsOf(m.Owners), r.partitionBytes(p)
	isWithin := func(o ring.NodeID, bytes, percent int) bool { return 100*bytes < percent*r.limitOf(o) }
	isRequested := slices.ContainsFunc(ring.Without(m.Owners[p], goal.Owners[p]), func(o ring.NodeID) bool {
		owner, _ := m.Member(o)
		return owner.State != ring.Active
	})
	isLost := func(o ring.NodeID) bool { return !r.runs(o) && !goal.Owns(o, p) }
	mayHeal := func(o ring.Member) bool {
		return o.State == ring.Active && r.runs(o.ID) && !m.Owns(o.ID, p) && isWithin(o.ID, held[o.ID]+size, healedPercent)
	}
	switch member, _ := m.Member(id); {
	case m.Spare(p), m.Owns(member.Replaces, p) && isWithin(id, max(held[id]+size, r.loadsOf(goal.Owners)[id]), overshootPercent):
		return true
	case m.Replicas == safeFactor && slices.ContainsFunc(m.Owners[p], isLost) && slices.ContainsFunc(m.Members, mayHeal):
		return true
	case isRequested:
		return isWithin(id, held[id]+size, 100)
	}
	return isWithin(id, max(held[id]+size, r.loadsOf(goal.Owners)[id]), healedPercent)
}

// keysCannotFit reports whether the change of the partition count would overfill a server.
func (r *run) keysCannotFit(m ring.Map) bool {
	if m.Resize.Epoch == 0 {
		return r.evenSharesCannotFit(m)
	}
	layout, next, held := r.layout(), ring.Layout{Count: m.Resize.Partitions, Rules: m.Resize.Rules}, r.loadsOf(m.Owners)
	for _, k := range r.storedKeys() {
		from, to := m.Owners[layout.Locate(k.key)], m.Owners[next.Locate(k.key)]
		for _, id := range to {
			limit := r.limitOf(id)
			isCopied := layout.Locate(k.key) != next.Locate(k.key) && 100*k.bytes > longValuePercent*limit
			gains := isCopied || !slices.Contains(from, id)
			if gains && 100*(held[id]+k.bytes) > overshootPercent*limit {
				return true
			}
		}
		held.add(from, -k.bytes)
		held.add(to, k.bytes)
	}
	return false
}

// evenSharesCannotFit is [run.keysCannotFit] for a change that has not begun. It assumes that all partitions get the
// same amount, because nobody can know more without reading every key.
func (r *run) evenSharesCannotFit(m ring.Map) bool {
	count, total := m.Resize.Partitions, 0
	for p := range m.Owners {
		total += r.partitionBytes(p)
	}
	active := slices.DeleteFunc(slices.Clone(m.Members), func(o ring.Member) bool { return o.State != ring.Active || !r.runs(o.ID) })
	owners, err := ring.Place(ring.Config{Members: active, Partitions: count, Replicas: m.Replicas})
	if err != nil {
		return false
	}
	if count < m.Partitions() { // the remaining groups stay where they are until the change has ended
		owners = m.Owners[:count]
	}
	before, after, held := loads{}, loads{}, r.loadsOf(m.Owners)
	for p := range m.Partitions() {
		before.add(m.Owners[p], count)
	}
	for p := range count {
		after.add(owners[p], m.Partitions())
	}
	percent := reservePercent
	isNearlyFull := func(o ring.Member) bool { return 100*held[o.ID] > reservePercent*r.limitOf(o.ID) }
	if count > m.Partitions() && slices.ContainsFunc(active, isNearlyFull) {
		percent = 100
	}
	return slices.ContainsFunc(m.Members, func(o ring.Member) bool {
		return after[o.ID] > before[o.ID] && 100*total*after[o.ID] > percent*r.limitOf(o.ID)*count*m.Partitions()
	})
}

// A storedKey is a key with about the memory that it takes.
type storedKey struct {
	key       []byte
	bytes     int
	db        uint8
	hasTTL    bool
	partition int
}

// recordBytes is about the memory that a key takes apart from its name and value.
const recordBytes = 100

// storedKeys returns the keys of all partitions, in the order in which they move.
func (r *run) storedKeys() (keys []storedKey) {
	for p := range r.partitions() {
		state, lists := r.monitor.newest[groupAt(p)].(interface{ Items() iter.Seq[*store.Item] })
		if !lists || r.monitor.midEntry[groupAt(p)] != nil {
			continue
		}
		for item := range state.Items() {
			bytes := len(item.Key) + recordBytes + len(slices.Concat(item.Chunks...))
			if item.Collection != nil {
				bytes += item.Collection.Bytes()
			}
			keys = append(keys, storedKey{[]byte(item.Key), bytes, item.DB, item.ExpiresAt != 0, p})
		}
	}
	slices.SortStableFunc(keys, func(a, b storedKey) int { return cmp.Compare(string(a.key), string(b.key)) })
	return keys
}
