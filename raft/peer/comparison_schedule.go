package peer

import (
	"math/bits"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A comparisonSchedule says when a group's next comparison is due. Every replica keeps one, so that a change of the leader
// neither delays nor repeats a comparison. It is not stored: after a start, the first comparison comes early instead.
type comparisonSchedule struct {
	interval time.Duration // zero means that comparisons begin only on request
	first    time.Duration // the wait for the first comparison
	// A comparison that is incomplete or finds a difference is repeated after a pause, which doubles within these bounds.
	leastPause, mostPause, pause time.Duration

	enabled     bool // the machine supports comparisons, and the group has several voters
	enabledAt   time.Duration
	due         time.Duration
	completedAt time.Duration // or zero
}

// newComparisonSchedule derives all times from the interval. For a day, the first comparisons of a node's groups are spread
// over its second hour, and the pause grows from one minute to six hours.
func newComparisonSchedule(c *Config) comparisonSchedule {
	const spreadSteps = 1 << 16
	hour, place := c.CompareInterval/24, time.Duration(bits.Reverse16(uint16(c.Group)))
	least := max(hour/60, 2*c.Raft.ElectionTimeout)
	return comparisonSchedule{
		interval: c.CompareInterval, first: hour + hour/spreadSteps*place, leastPause: least, mostPause: max(6*hour, least),
	}
}

func (s *comparisonSchedule) setEnabled(enabled bool, now time.Duration) {
	if enabled && !s.enabled {
		s.enabledAt = now
		s.planAt(now + s.first)
	}
	s.enabled = enabled
}

func (s *comparisonSchedule) planAt(due time.Duration) {
	s.due = due
	if s.interval == 0 {
		s.due = raft.Never
	}
}

func (s *comparisonSchedule) begun(now time.Duration) {
	s.pause = min(max(2*s.pause, s.leastPause), s.mostPause)
	s.awaitOthers(now)
}

// awaitOthers plans a repetition, in case the other replicas do not confirm this replica's digest.
func (s *comparisonSchedule) awaitOthers(now time.Duration) {
	s.planAt(now + max(s.pause, s.leastPause))
}

// hasten plans a comparison as soon as a repetition would come.
func (s *comparisonSchedule) hasten(now time.Duration) {
	s.planAt(min(s.due, now+max(s.pause, s.leastPause)))
}

func (s *comparisonSchedule) completed(now time.Duration, equal bool) {
	s.completedAt = now
	if equal {
		s.pause = 0
		s.planAt(now + s.interval)
	}
}

func (s *comparisonSchedule) age(now time.Duration) time.Duration {
	if s.completedAt == 0 {
		return 0
	}
	return max(now-s.completedAt, 1)
}

// isOverdue allows half an interval for repetitions.
func (s *comparisonSchedule) isOverdue(now time.Duration) bool {
	return s.enabled && s.interval > 0 && now-max(s.enabledAt, s.completedAt) > s.interval+2*s.mostPause
}
