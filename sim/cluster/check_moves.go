package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// This file checks that the moves which no operator has asked for leave room for writes. It measures the committed data, and uses
// neither the nodes' reports nor the controller's reasons.

// reportAge is how outdated a controller's knowledge of a node may be.
//
// The margins in this file are [exempt.EstimatedRoom].
const reportAge = 5 * time.Second

// diskMargin is how many points fuller a node may consider its disk, because of its other files and its cautious estimates.
const diskMargin = 15

// A moveWatch holds what the check remembers of the past.
type moveWatch struct {
	run *run
	// sizes holds the recent sizes of each group, in order.
	sizes map[check.Group][]sizeSample
	// evicts is set once the cluster is a cache, which frees memory by itself.
	evicts bool
}

// A sizeSample is the memory that a partition took until some time.
type sizeSample struct {
	until time.Duration
	bytes int
	// sessionBytes is what the partition's sessions held besides, which is replies and the pieces of uploads.
	sessionBytes int
}

// watchMoves checks each move at the moment when a controller proposes it.
func (r *run) watchMoves() {
	if r.plan.Limits.Memory+r.plan.Volume() == 0 {
		return
	}
	w := &moveWatch{run: r, sizes: map[check.Group][]sizeSample{}}
	r.moves = w
	r.world.Observe(sim.KindsOf(sim.Shown, sim.Sent), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case Applied:
			w.recordSize(check.Group(m.Group))
		case message.Request:
			if e.From.Name == controller.Name && e.To == peerOf(e.Node, ring.Directory) {
				c, _ := directory.DecodeCommand(m.Body) // an invalid command has no steps
				w.checkSteps(c.Steps)
			}
		}
	})
}

// recordSize is called before a replica applies an entry.
func (w *moveWatch) recordSize(g check.Group) {
	sample, samples := sizeSample{until: w.run.world.Now()}, w.sizes[g]
	if store := w.run.monitor.newest[g]; store != nil {
		summary := store.Summary()
		sample.bytes, w.evicts = int(summary.MemoryBytes), w.evicts || summary.Evictable > 0
		sample.sessionBytes = w.run.sessionBytes(g)
	}
	for len(samples) > 0 && samples[0].until < sample.until-reportAge {
		samples = samples[1:]
	}
	w.sizes[g] = append(samples, sample)
}

// A sizeRange is the least and the most that something may have measured within reportAge.
type sizeRange struct{ least, most int }

func (a sizeRange) plus(b sizeRange) sizeRange { return sizeRange{a.least + b.least, a.most + b.most} }

func (a sizeRange) scaled(times, over int) sizeRange {
	scale := func(n int) int { return int(int64(n) * int64(times) / int64(max(over, 1))) }
	return sizeRange{scale(a.least), scale(a.most)}
}

func (w *moveWatch) memorySince(p int, since time.Duration) sizeRange {
	size := sizeRange{w.run.partitionBytes(p), w.run.partitionBytes(p)}
	for _, sample := range w.sizes[groupAt(p)] {
		if sample.until >= since {
			size = sizeRange{min(size.least, sample.bytes), max(size.most, sample.bytes)}
		}
	}
	return size
}

// recentSnapshot estimates the length of a partition's snapshot. The lower bound leaves out what its sessions have held for less
// than reportAge, such as an upload in progress ([exempt.RecentUploads]).
func (w *moveWatch) recentSnapshot(p int) sizeRange {
	r, g := w.run, groupAt(p)
	lasting := r.sessionBytes(g)
	for _, sample := range w.sizes[g] {
		if sample.until >= r.world.Now()-reportAge {
			lasting = min(lasting, sample.sessionBytes)
		}
	}
	memory, length := w.memorySince(p, r.world.Now()-reportAge), r.privateReplicas[g].snapshotBytes()
	settled := length - (r.sessionBytes(g) - lasting)
	return sizeRange{memory.scaled(settled, r.partitionBytes(p)).least, memory.scaled(length, r.partitionBytes(p)).most}
}

// memoryPercent returns how much of its memory limit a server uses once the moves of a map are complete, before it drops any replica.
func (w *moveWatch) memoryPercent(m ring.Map, id ring.NodeID) sizeRange {
	return w.memoryPercentSince(m, id, w.run.world.Now()-reportAge)
}

func (w *moveWatch) memoryPercentSince(m ring.Map, id ring.NodeID, since time.Duration) (held sizeRange) {
	limit := w.run.limitOf(id)
	for p := range m.Owners {
		if limit > 0 && slices.Contains(m.Holders(p), id) {
			held = held.plus(w.memorySince(p, since))
		}
	}
	return held.scaled(100, limit)
}

// diskPercent is like memoryPercent, for the seven eighths of a volume that data may use. The largest snapshot counts twice.
func (w *moveWatch) diskPercent(m ring.Map, id ring.NodeID) (held sizeRange) {
	r, largest := w.run, sizeRange{}
	if r.plan.Volume() == 0 || !r.runs(id) {
		return held
	}
	for p := range m.Owners {
		if slices.Contains(m.Holders(p), id) {
			size := w.recentSnapshot(p)
			held, largest = held.plus(size), sizeRange{max(largest.least, size.least), max(largest.most, size.most)}
		}
	}
	return held.plus(largest).scaled(100, int(r.disks[actors.NodeID(id)].Space().Capacity/8*7))
}

// checkSteps checks the moves of a proposal. The directory group ignores a proposal that is based on an outdated map.
func (w *moveWatch) checkSteps(steps directory.Steps) {
	before := w.run.newestMap()
	if steps.Epoch != before.Epoch || w.evicts { // see [exempt.EvictingDestinations]
		return
	}
	m := before
	for _, move := range steps.Moves {
		p := move.Partition
		if _, isRedirected := before.Move(p); p == ring.Directory || m.Spare(p) || isRedirected {
			continue
		}
		m.Moves = append(slices.Clone(m.Moves), move)
		slices.SortFunc(m.Moves, func(a, b ring.Move) int { return a.Partition - b.Partition })
		for _, id := range ring.Without(move.To, m.Owners[p]) {
			if !mayBeRequested(m, move, id) {
				w.checkHeadroom(m, move, id)
			}
		}
	}
}

// mayBeRequested reports whether a move may serve a drain, a removal, a replacement or a higher replication factor.
func mayBeRequested(m ring.Map, move ring.Move, destination ring.NodeID) bool {
	newcomer, _ := m.Member(destination)
	owners := m.Owners[move.Partition]
	isLost := func(member ring.Member) bool { return member.State == ring.Active && m.Dead(member) }
	isVacated := func(id ring.NodeID) bool {
		owner, _ := m.Member(id)
		return owner.State != ring.Active || id == newcomer.Replaces
	}
	return slices.ContainsFunc(owners, isVacated) || (len(move.To) > len(owners) && !slices.ContainsFunc(m.Members, isLost))
}

// checkHeadroom checks the destination of an automatic move, which the map includes.
func (w *moveWatch) checkHeadroom(m ring.Map, move ring.Move, id ring.NodeID) {
	level, takesWrites := healedPercent, false
	for _, o := range m.Owners[move.Partition] {
		if owner, _ := m.Member(o); owner.Failing() {
			continue
		}
		hasRoom, leaves := w.hasRoom(m, o), !slices.Contains(move.To, o)
		takesWrites = takesWrites || hasRoom
		if leaves && hasRoom {
			level = reservePercent
		} else if leaves { // the move relieves that server
			level = 100
		}
	}
	if used := w.usedPercent(m, id).least; used > level && takesWrites {
		w.run.failf(check.MovesLeaveRoom, "an automatic move takes a node's room for writes\n%v fills node %d to %d%% on its way from nodes %d to nodes %d",
			groupAt(move.Partition), id, used, m.Owners[move.Partition], move.To)
	}
}

// hasRoom reports whether a server certainly has room for writes.
func (w *moveWatch) hasRoom(m ring.Map, id ring.NodeID) bool {
	r, n := w.run, actors.NodeID(id)
	isHealthy := r.runs(id) && r.world.Up(n) && len(r.disks[n].InForce()) == 0
	return isHealthy && w.memoryPercent(m, id).most < healedPercent && w.diskPercent(m, id).most < healedPercent-diskMargin
}
