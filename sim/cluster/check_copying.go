package cluster

import (
	"cmp"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A healed cluster may have to copy much data over slow links, which takes longer than any fixed limit. So a liveness
// check that runs out of time retries under two conditions: data has just been copied, and the time that the size of
// the data explains is not used up. A copy that stalls fails the first condition, and a copy that restarts forever
// fails the second.

// observeCopying records when data was last copied: when a piece of a snapshot is read or written, and when a replica
// applies an entry.
func (r *run) observeCopying() {
	r.world.Observe(sim.KindsOf(sim.DiskDone, sim.Shown), func(e *sim.Event) {
		if _, applied := e.Message.(Applied); applied || strings.HasPrefix(e.Log, "snapshot-") {
			r.copiedAt = e.At
		}
	})
}

// whileCopying repeats an attempt until it succeeds, or until ongoing copying no longer explains its failure. Each
// attempt advances the simulation.
func (r *run) whileCopying(attempt func() bool) bool {
	began, extra := r.world.Now(), r.extraTime()
	if attempt() {
		r.excuses(exempt.SmallWindow, extra > 0 && r.world.Now()-began > healLimit)
		return true
	}
	for end := r.world.Now() + r.copyTime(); r.world.Now() < end && r.copying(); {
		if r.excuses(exempt.SlowCopy, attempt()) {
			return true
		}
	}
	return false
}

// waitHealed is [run.waitFor] for a condition that may have to wait until data is copied.
func (r *run) waitHealed(done func() bool, limit time.Duration) bool {
	return r.whileCopying(func() bool { return r.waitFor(done, limit) })
}

// copying reports whether data was copied recently.
func (r *run) copying() bool {
	piece := r.sendTime(cmp.Or(r.plan.Limits.Piece, snapshot.PieceBytes))
	return r.world.Now()-r.copiedAt < healLimit/2+piece
}

// copyTime bounds how long it takes to bring all replicas up to date. Each server may need the largest snapshot
// of each group and then its log, one piece or entry per round trip, and one server after the other.
func (r *run) copyTime() (total time.Duration) {
	for p := range r.groups() {
		var longest time.Duration
		for _, n := range r.servers {
			for _, file := range r.disks[n].Files() {
				if !isSnapshotOf(groupAt(p), file) {
					continue
				}
				pieces, bytes := r.disks[n].Pieces(file), 0
				for _, piece := range pieces {
					bytes += len(piece)
				}
				longest = max(longest, r.sendTime(bytes)+time.Duration(len(pieces))*r.roundTrip())
			}
		}
		total += longest + time.Duration(r.monitor.consensus.Committed(groupAt(p)))*r.roundTrip()
	}
	return total * time.Duration(len(r.servers))
}

// sendTime is how long a server takes to send the given number of bytes of a snapshot.
func (r *run) sendTime(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(r.settings().Snapshots.BytesPerSecond)
}

// roundTrip is the average time until the farthest server has stored and acknowledged a message.
func (r *run) roundTrip() time.Duration {
	far := time.Duration(0)
	for _, pair := range r.plan.SlowLinks {
		far = max(far, pair.Wait)
	}
	return 2*(r.plan.Network.Latency+far) + r.plan.Disk.Sync
}
