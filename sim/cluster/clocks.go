package cluster

import (
	"math"
	"sort"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A clockSample holds the errors of the servers' wall clocks at one moment. Between two samples, each error changes steadily.
type clockSample struct {
	at            time.Duration
	behind, ahead time.Duration // the largest errors in both directions; neither is negative
	// peak is the latest time that any clock has shown so far, apart from clocks that were far off. A log may keep that
	// time until the true time has caught up.
	peak time.Duration
	// farAt is when a clock was last far off, or is negative.
	farAt time.Duration
}

const (
	// storeTick is the unit in which stores count time.
	storeTick = time.Millisecond
	// farOff is the error from which two clocks may differ by a minute, so that leaders no longer trust their own.
	farOff = 30 * time.Second
	// clockDistrust is how long a server distrusts its clock after it has jumped.
	clockDistrust = time.Minute
)

// sampleClocks records the errors of the wall clocks. Call it before and after a clock jumps, and when its rate changes.
func (r *run) sampleClocks() {
	s := clockSample{at: r.world.Now(), farAt: -1}
	if n := len(r.clockSamples); n > 0 {
		s.peak, s.farAt = r.clockSamples[n-1].peak, r.clockSamples[n-1].farAt
	}
	for _, n := range r.servers {
		off := r.world.Clock(n).Wall().Sub(r.world.Epoch()) - s.at
		if off.Abs() >= farOff {
			s.farAt = s.at
		} else {
			s.behind, s.ahead = max(s.behind, -off), max(s.ahead, off)
		}
	}
	s.peak = max(s.peak, s.at+s.ahead)
	r.clockSamples = append(r.clockSamples, s)
}

// shiftWall makes the wall clock of a server jump.
func (r *run) shiftWall(n actors.NodeID, by time.Duration) {
	clock := r.world.Clock(n)
	r.monitor.latestClocks[n] = max(r.monitor.latestClocks[n], raft.StampOf(clock.Wall()))
	r.sampleClocks()
	clock.ShiftWall(by)
	r.sampleClocks()
}

// clockRange returns the earliest and the latest time that a server may have used during a period. The range is unknown if a
// clock has been far off.
func (r *run) clockRange(from, to time.Duration) (earliest, latest time.Duration, isKnown bool) {
	if n := len(r.clockSamples); n == 0 || r.clockSamples[n-1].at < min(to, r.world.Now()) {
		r.sampleClocks()
	}
	all := r.clockSamples
	first := max(sort.Search(len(all), func(i int) bool { return all[i].at >= from })-1, 0)
	last := min(sort.Search(len(all), func(i int) bool { return all[i].at > to }), len(all)-1)
	earliest, latest = from, all[first].peak
	for _, s := range all[first : last+1] {
		earliest, latest = min(earliest, from-s.behind), max(latest, to+s.ahead)
	}
	return earliest, latest, all[last].farAt < max(from-clockDistrust, 0)
}

// wallClocks implements [check.WallClocks].
func (r *run) wallClocks(from, to time.Duration) (earliest, latest time.Duration) {
	earliest, latest, isKnown := r.clockRange(from, to)
	if r.excuses(exempt.ClockErrors, !isKnown) {
		return math.MinInt64, math.MaxInt64
	}
	return earliest, latest
}

// clocksWithin reports whether all times that servers have used since a moment were within a tolerance of the true time.
func (r *run) clocksWithin(tolerance, since time.Duration) bool {
	earliest, latest, isKnown := r.clockRange(since, r.world.Now())
	return isKnown && since-earliest <= tolerance && latest-r.world.Now() <= tolerance
}
