package raft

import "time"

// TermStampGap is the minimum difference between the stamp of a term's first entry and the stamp of the preceding
// entry. Once a leader has committed an entry of its own term, it therefore knows that no later leader will assign a
// stamp at or below that entry's stamp plus TermStampGap.
const TermStampGap Stamp = Stamp(time.Second)

const (
	// latestTime, in the year 2116, caps every wall clock reading. This leaves a margin for stamps that clients push beyond
	// it.
	latestTime Stamp = 1 << 62
	// clockSettles is how long a wall clock must be stable after a jump before it is trusted.
	clockSettles = time.Minute
	// longestDowntime is how far the wall clock may be ahead of the newest stamp at startup and still be trusted
	// immediately.
	longestDowntime = 24 * time.Hour
	// unknownOffset is the offset of a clock that has not been reported.
	unknownOffset time.Duration = -1 << 63
	// maxOffset is the offset of a clock that is ahead of all others.
	maxOffset time.Duration = 1<<63 - 1
)

// StampOf converts a wall clock time to a stamp.
func StampOf(t time.Time) Stamp {
	switch seconds := t.Unix(); {
	case seconds < 0:
		return 0
	case seconds >= int64(latestTime/1e9): // UnixNano could overflow
		return latestTime
	}
	return Stamp(t.UnixNano())
}

// A Clock filters jumps out of one machine's wall clock. It advances with the monotonic clock and follows gradual
// changes of the wall clock. It adopts a large jump only after the wall clock has been stable for a minute, because
// most clocks that are wrong by years are corrected by a time server within moments. A new replica has no stamps to
// check its wall clock against, so its group sets its Clock once there is a leader.
type Clock struct {
	newestStamp Stamp         // the newest stamp that was known at the start
	begun       bool          // Read has been called
	newUntil    time.Duration // SetByGroup has an effect until then; zero if it has none
	offset      time.Duration // trusted time minus monotonic time
	confirmed   time.Duration // when the wall clock last agreed with offset
	other       time.Duration // the wall clock's latest offset, which may not be trusted yet
	since       time.Duration // when the wall clock first showed that offset
}

// NewClock returns the clock for a process whose log ends with the given stamp. If the wall clock is before that stamp
// or long after it, it is trusted only after a minute.
func NewClock(newest Stamp) Clock { return Clock{newestStamp: min(newest, latestTime)} }

// Read returns the trusted time, given the machine's monotonic time now and its wall clock time wall.
func (c *Clock) Read(now time.Duration, wall Stamp) Stamp {
	shown := clockOffset(wall, now)
	switch {
	case !c.begun:
		c.begun = true
		c.trust(now, shown)
		if c.newestStamp == 0 {
			c.newUntil = now + clockSettles
		}
		if known := clockOffset(c.newestStamp, now); c.newestStamp > 0 && (shown < known || shown > known+longestDowntime) {
			c.offset = known
		}
	case near(shown, c.offset, now-c.confirmed):
		c.trust(now, shown)
	case !near(shown, c.other, now-c.since):
		c.other, c.since = shown, now
	case now-c.since >= clockSettles:
		c.trust(now, shown)
	}
	return timeAt(now, c.offset)
}

// SetByGroup adopts the group's clock offset and returns the resulting time. It has an effect only once, and only while
// the clock is new, because the group's time is itself derived from these clocks.
func (c *Clock) SetByGroup(now, offset time.Duration) Stamp {
	if now < c.newUntil {
		c.offset, c.confirmed, c.newUntil = offset, now, 0
	}
	return timeAt(now, c.offset)
}

func (c *Clock) trust(now, shown time.Duration) {
	c.offset, c.confirmed, c.other, c.since = shown, now, shown, now
}

// near reports whether the difference between two offsets can be explained by a clock that ran up to an eighth faster
// or slower than the monotonic clock during elapsed.
func near(a, b, elapsed time.Duration) bool { return max(a-b, b-a) <= elapsed/8 }

// clockOffset returns the wall clock time minus the monotonic time now.
func clockOffset(wall Stamp, now time.Duration) time.Duration {
	return time.Duration(min(wall, latestTime)) - now
}

// timeAt converts the monotonic time now to a wall clock time by adding offset.
func timeAt(now, offset time.Duration) Stamp { return Stamp(max(now+offset, 0)) }

// A clockSpan is the range in which the voters' clocks place the true time, as offsets from the leader's monotonic
// clock. The leader uses its own clock, clamped to this range.
type clockSpan struct{ earliest, latest time.Duration }

// clamp returns the offset in s that is closest to own.
func (s clockSpan) clamp(own time.Duration) time.Duration {
	return max(min(own, s.latest), s.earliest)
}

// updateClock recomputes the leader's clockSpan. The group's time is the latest time that a majority of the clocks have
// reached, so a minority of wrong clocks cannot move it. The bounds of the span are the group's time if the leader's
// own clock were infinitely early and infinitely late. If a majority has not reported its clocks, as with older
// releases, the span is unbounded.
func (r *Replica) updateClock(l *leader) {
	reported := func(own time.Duration) time.Duration {
		return quorumValue(r.configuration(), func(id ID) time.Duration {
			if id == r.config.ID {
				return own
			}
			return l.voter(id).clockOffset
		})
	}
	l.clock = clockSpan{earliest: reported(unknownOffset), latest: reported(maxOffset)}
	if l.clock.latest == unknownOffset {
		l.clock.latest = maxOffset
	}
}

// clockOffset returns the group's time minus the local monotonic time, or zero if it is unknown. A leader learns the
// group's time from the voters, and a follower from its leader.
func (r *Replica) clockOffset() time.Duration {
	switch role := r.role.(type) {
	case *leader:
		return role.clock.clamp(clockOffset(r.wallClock, r.now))
	case *follower:
		return role.clockOffset
	}
	return 0
}

// nextStamp returns the stamp for a new entry, which is normally the group's time. The log can be ahead of that time if
// a clock was wrong or a client had seen later stamps. Stamps then advance at half speed, so that real time catches up
// and timeouts that are measured in stamps still expire.
func (r *Replica) nextStamp(l *leader) Stamp {
	last := r.log.stamp(r.log.last())
	return max(timeAt(r.now, r.clockOffset()), last+1, l.closed+1, last+Stamp(r.now-l.lastAppend)/2)
}
