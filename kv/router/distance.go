package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A distance estimates how far a partition's leader is, from the latencies of its answers. The leader or the link may change at
// any time, so samples expire. An expired sample still counts until a newer answer replaces it, because a pause in the calls says
// nothing about the leader. The zero value describes a leader nearby.
type distance struct {
	leader actors.NodeID // the node that has answered the last write
	newest sample        // the last write
	lowest sample        // the quickest write, which has waited least
	search time.Duration // the longest that the leader took to answer a search since it last answered a call quickly
}

// A sample is the latency of one write.
type sample struct {
	latency time.Duration
	expires time.Duration
}

const (
	// sampleLifetime is how long a measurement of a link is trusted.
	sampleLifetime = time.Second
	// farLatency is the latency from which a pipeline needs longer batches, and an upload more pieces, to fill the link.
	farLatency = 20 * time.Millisecond
)

// noteWrite records the latency of a write that was sent once. While the router fills the link with long writes, most of a
// latency is the wait behind them. Such a write can show that the leader has become far, but not how far.
func (d *distance) noteWrite(now time.Duration, leader actors.NodeID, latency time.Duration, fillsLink bool) {
	isSameLeader := leader == d.leader
	d.leader, d.newest = leader, sample{latency, now + sampleLifetime}
	switch {
	case latency <= d.lowest.latency:
		d.lowest = d.newest
	case isSameLeader && latency < farLatency: // the leader is still near, so load must not pass for distance
		d.lowest.expires = d.newest.expires
	case isSameLeader && now < d.lowest.expires:
	case fillsLink:
		d.lowest = sample{min(latency, max(d.lowest.latency, farLatency)), d.newest.expires}
	default:
		d.lowest = d.newest
	}
}

// noteSearch records how long the leader took to answer a search.
func (d *distance) noteSearch(latency time.Duration) { d.search = max(d.search, latency) }

// noteQuickAnswer records that the leader has answered a call before it could count as silent.
func (d *distance) noteQuickAnswer(now time.Duration) {
	d.search = 0
	if now >= d.newest.expires {
		d.newest = sample{}
	}
}

// unloaded returns how long a write takes that waits for nothing.
func (d *distance) unloaded() time.Duration { return d.lowest.latency }

// isFar reports whether the round trips are so long that longer requests pay.
func (d *distance) isFar() bool { return d.unloaded() >= farLatency }

// isMeasured reports whether the leader is far, and [distance.unloaded] says how far: see [distance.noteWrite].
func (d *distance) isMeasured() bool { return d.unloaded() > farLatency }

// isLoaded reports whether the last write has spent much of its time waiting, for example for a CPU or a disk.
func (d *distance) isLoaded() bool { return d.newest.latency > d.unloaded()*3/2 }

// answerTime returns how long a working leader may need for an answer. If its lease has run out, it first has to hear from a
// majority, possibly after waiting for the confirmation of another read. That takes up to twice as long as a write.
func (d *distance) answerTime() time.Duration { return 2 * max(d.search, d.newest.latency) }
