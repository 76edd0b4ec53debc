package raft

import "time"

// TermStampGap is how far the first entry of a term is stamped above the entry before it, at
// least. So a leader knows of each entry of its own term that is committed: no successor
// stamps anything at or below it plus TermStampGap.
const TermStampGap Stamp = Stamp(time.Second)

const (
	// latestTime is the latest time of day that a clock is believed to show: in the year
	// 2116. What was stamped later because of what a client had seen has as much room.
	latestTime Stamp = 1 << 62
	// clockSettles is how long a clock that was set is not believed yet.
	clockSettles = time.Minute
	// longestDowntime is how long a process may have been down without a doubt about the
	// time of day that it finds.
	longestDowntime = 24 * time.Hour
	// unknownOffset is the offset of a clock that has not been told.
	unknownOffset time.Duration = -1 << 63
	// maxOffset is the offset of a clock that is ahead of all others.
	maxOffset time.Duration = 1<<63 - 1
)

// StampOf returns a time of day as a stamp.
func StampOf(t time.Time) Stamp {
	switch seconds := t.Unix(); {
	case seconds < 0:
		return 0
	case seconds >= int64(latestTime/1e9): // nanoseconds may not fit any more
		return latestTime
	}
	return Stamp(t.UnixNano())
}

// A Clock is the time of day of one machine, as far as it can be believed. It runs with
// the monotonic clock and follows the time of day slowly. When that is set, by much,
// it counts once it has stayed so for a minute: most clocks that are wrong by
// years are so for moments, before a time server has answered. The clock of a new replica,
// which has no stamps to compare it with, is set by its group when that has a leader.
type Clock struct {
	newestStamp Stamp         // the newest stamp that was known at the start
	begun       bool          // the time of day has been read
	newUntil    time.Duration // until then the group may set it; zero: it may not
	offset      time.Duration // from the monotonic clock to the time of day that is believed
	confirmed   time.Duration // when the machine showed that one last
	other       time.Duration // the offset that the machine showed last
	since       time.Duration // when it began to show that one
}

// NewClock returns the clock of a process that starts with a log whose newest entry has
// that stamp. A time of day before it, or long after it, is believed after a minute.
func NewClock(newest Stamp) Clock { return Clock{newestStamp: min(newest, latestTime)} }

// Read returns the time of day that is believed when the monotonic clock of the machine
// shows now, and its time of day wall.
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

// SetByGroup takes the offset of the time of day that the group has, and returns the time
// that is believed then. It does so once, and only while the clock is new: the group
// gets to know the time from these clocks.
func (c *Clock) SetByGroup(now, offset time.Duration) Stamp {
	if now < c.newUntil {
		c.offset, c.confirmed, c.newUntil = offset, now, 0
	}
	return timeAt(now, c.offset)
}

func (c *Clock) trust(now, shown time.Duration) {
	c.offset, c.confirmed, c.other, c.since = shown, now, shown, now
}

// near reports whether two offsets may be of one clock that runs up to an eighth faster
// or slower than the monotonic one.
func near(a, b, elapsed time.Duration) bool { return max(a-b, b-a) <= elapsed/8 }

// clockOffset is how far a time of day is ahead of the monotonic clock, which shows now.
func clockOffset(wall Stamp, now time.Duration) time.Duration {
	return time.Duration(min(wall, latestTime)) - now
}

// timeAt is the time of day that is ahead of now by offset.
func timeAt(now, offset time.Duration) Stamp { return Stamp(max(now+offset, 0)) }

// A clockSpan is what a leader knows of the true time of day from the clocks of the voters,
// as offsets from its own monotonic clock. Its own clock is believed within it.
type clockSpan struct{ earliest, latest time.Duration }

// clamp returns the offset in s that is next to own.
func (s clockSpan) clamp(own time.Duration) time.Duration {
	return max(min(own, s.latest), s.earliest)
}

// updateClock computes the span anew. The time of day is the latest that the clocks of a
// majority have reached, so no minority of them can move it, whatever they show: the
// span is what that yields if the leader's own showed the earliest time or the latest.
// A majority that has told nothing, as in programs before this rule, bounds nothing.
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

// clockOffset is how far the time of day, as the group has it, is ahead of the monotonic
// clock: a leader knows from the voters, and a follower from its leader. Zero: it is not
// known.
func (r *Replica) clockOffset() time.Duration {
	switch role := r.role.(type) {
	case *leader:
		return role.clock.clamp(clockOffset(r.wallClock, r.now))
	case *follower:
		return role.clockOffset
	}
	return 0
}

// nextStamp is the time of day. If the log is ahead of that, because a clock was wrong or
// a client had seen later stamps, then stamps go on at half the pace of time: so the time
// of day catches up, and what expires by stamps still does.
func (r *Replica) nextStamp(l *leader) Stamp {
	last := r.log.stamp(r.log.last())
	return max(timeAt(r.now, r.clockOffset()), last+1, l.closed+1, last+Stamp(r.now-l.lastAppend)/2)
}
