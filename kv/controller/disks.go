package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A disk is slow if, in a partition of its node, a majority of the replicas have far faster disks. Only then would another
// leader commit sooner, so nothing moves if most disks are slow. While a disk is suspected or marked, the controller has one empty
// entry per second written, so that an idle cluster notices a recovery too.

// A diskStandard holds the thresholds at which one disk counts as far slower than another.
type diskStandard struct {
	// A disk is slower if its sync latency is at least latency, and at least latencyFactor times the other disk's
	// latency.
	latency       time.Duration
	latencyFactor float64
	// It is also slower if it has at least stalls stalls, and at least stallFactor times as many as the other disk.
	stalls      int
	stallFactor float64
}

// becomesSlow applies to a disk that is considered fast, and the lower standards to a disk that is already suspected or
// marked as slow. This hysteresis keeps a disk near a threshold from flapping. A suspect keeps the higher threshold for
// stalls, because they count for minutes: two stalls would keep it suspected until one peak of its latency marked it.
var (
	becomesSlow    = diskStandard{latency: 25 * time.Millisecond, latencyFactor: 5, stalls: 3, stallFactor: 3}
	staysSuspected = diskStandard{latency: 15 * time.Millisecond, latencyFactor: 2.5, stalls: 3, stallFactor: 3}
	staysSlow      = diskStandard{latency: 15 * time.Millisecond, latencyFactor: 2.5, stalls: 2, stallFactor: 2}
)

// recoveryPeriods is how long a disk must be fast before its mark is cleared, as a multiple of Config.Stable. Setting
// the mark takes one such period.
const recoveryPeriods = 3

func (s diskStandard) slower(a, b *wire.NodeStatus) bool {
	takesLonger := a.SyncLatency >= s.latency && float64(a.SyncLatency) >= s.latencyFactor*float64(b.SyncLatency)
	stallsMore := a.SyncStalls >= s.stalls && float64(a.SyncStalls) >= s.stallFactor*float64(b.SyncStalls)
	return takesLonger || stallsMore
}

// checkDisks compares each member's sync times with its SlowDisk mark in the map, and records since when they have
// disagreed.
func (r *round) checkDisks() {
	var probed []int
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		if r.m.Level < directory.AvailabilityLevel || !n.status.Recovered {
			n.diskDoubted = false
			continue
		}
		standard := becomesSlow
		if n.SlowDisk {
			standard = staysSlow
		} else if n.diskDoubted {
			standard = staysSuspected
		}
		p, slow := r.checkDisk(n, standard)
		if slow != n.SlowDisk && !n.diskDoubted {
			n.diskDoubtedAt = r.now
		}
		n.diskDoubted = slow != n.SlowDisk
		if !slow && !n.SlowDisk {
			continue
		}
		r.watch()
		if p >= 0 && !slices.Contains(probed, p) {
			probed = append(probed, p)
			r.probeDisks(p)
		}
	}
}

// checkDisk reports whether the disk of n is currently slow. It also returns the partition that shows this, or else any
// partition of n. That is -1 if n has none, or if its disk is unmarked and within the thresholds. Missing measurements
// neither set nor clear a mark.
func (r *round) checkDisk(n *node, standard diskStandard) (p int, slow bool) {
	if !n.SlowDisk && !standard.slower(&n.status, &wire.NodeStatus{}) {
		return -1, false
	}
	faster := func(id ring.NodeID) bool {
		other := &r.nodes[id].status
		// With the lower standard, a suspicion against n would make the other disk look slow too, and so clear itself.
		comparable := n.SlowDisk || (other.SyncLatency > 0 && !other.Stuck && !becomesSlow.slower(other, &n.status))
		return id != n.ID && comparable && standard.slower(&n.status, other)
	}
	partitions := slices.DeleteFunc(r.m.PartitionsOf(n.ID), r.m.Spare)
	for _, p := range partitions {
		if owners := r.m.Owners[p]; 2*len(filter(owners, faster)) > len(owners) {
			return p, true
		}
	}
	if len(partitions) == 0 {
		return -1, false
	}
	return partitions[0], n.SlowDisk && (n.status.SyncLatency == 0 || n.status.Stuck)
}

// probeDisks makes all replicas of a partition sync an entry that has no effect, so that an idle cluster has
// measurements too.
func (r *round) probeDisks(p int) {
	if leader := r.state.Group(p).Leader; leader != 0 {
		r.send(leader, p, message.Request{Body: store.RaiseCommand(store.FirstLevel)})
	}
}

// hasSlowDisk returns the SlowDisk mark that the map should have for n.
func (r *round) hasSlowDisk(n *node) bool {
	switch doubted := r.now - n.diskDoubtedAt; {
	case !n.diskDoubted:
		return n.SlowDisk
	case n.SlowDisk:
		return doubted < recoveryPeriods*r.config.Stable
	case doubted < r.config.Stable:
		return false
	}
	_, slow := r.checkDisk(n, becomesSlow)
	return slow
}
