package raft

import "time"

// Stamps must never run far ahead, so they come from a [Clock], which distrusts the wall clock for a minute after a
// jump or after a start with an old log. A TTL that was computed from that lagging time would expire as soon as the
// Clock caught up. Commands therefore use a separate time, [Replica.TimeOfDay], which follows a majority of the wall
// clocks immediately.

// clocksAgree is the difference below which two clocks are considered to agree.
const clocksAgree = time.Minute

// TimeOfDay returns a leader's current time as of its last step. It is the first of these that applies:
//
//  1. The leader's wall clock, if it agrees with the time used for stamps or with the wall clocks of a majority.
//  2. A follower's wall clock, if the wall clocks of a majority agree with it.
//  3. The time used for stamps.
func (r *Replica) TimeOfDay() Stamp { return r.timeOfDay(r.now, r.machineOffset) }

// TimeOfDayAt is like [Replica.TimeOfDay], but is for use between two steps. now and wall are the current monotonic and
// wall clock times.
func (r *Replica) TimeOfDayAt(now time.Duration, wall Stamp) Stamp {
	return r.timeOfDay(now, clockOffset(wall, now))
}

func (r *Replica) timeOfDay(now, own time.Duration) Stamp {
	l, leading := r.role.(*leader)
	if !leading || agree(own, r.clockOffset()) || r.majorityShows(l, own, own) {
		return timeAt(now, own)
	}
	for i := range l.followers {
		if offset := l.followers[i].machineOffset; r.majorityShows(l, own, offset) {
			return timeAt(now, offset)
		}
	}
	return timeAt(now, r.clockOffset())
}

func agree(a, b time.Duration) bool {
	return a != unknownOffset && b != unknownOffset && (a-b).Abs() < clocksAgree
}

// majorityShows reports whether the wall clocks of a majority agree with offset. own is the offset of the local wall
// clock.
func (r *Replica) majorityShows(l *leader, own, offset time.Duration) bool {
	return hasQuorum(r.configuration(), func(id ID) bool {
		if id == r.config.ID {
			return agree(offset, own)
		}
		return agree(offset, l.voter(id).machineOffset)
	})
}

// readMachineClock records the wall clock time of this step. If it has jumped, the leader's readings of the other
// clocks may also be outdated, because all machines may have been adjusted or suspended together.
func (r *Replica) readMachineClock(wall Stamp) {
	before := r.machineOffset
	r.machineOffset = clockOffset(wall, r.now)
	if l, leading := r.role.(*leader); leading && !agree(before, r.machineOffset) {
		l.clockRound = l.reads.lastRound + 1
	}
}

// knowsTime reports whether a majority has reported its clocks since the leader's wall clock last jumped.
func (r *Replica) knowsTime(l *leader) bool {
	if !r.awaitsClocks(l) {
		l.clockRound = 0
	}
	return l.clockRound == 0
}

// awaitsClocks is the negation of [Replica.knowsTime], without side effects.
func (r *Replica) awaitsClocks(l *leader) bool {
	reported := func(id ID) bool { return id == r.config.ID || l.voter(id).answeredRound >= l.clockRound }
	return l.clockRound != 0 && !hasQuorum(r.configuration(), reported)
}

// clockReadings are the times that a voter has reported, as offsets from the local monotonic clock.
type clockReadings struct {
	clockOffset   time.Duration // offset of the voter's [Clock], or unknownOffset
	machineOffset time.Duration // offset of the voter's wall clock, or unknownOffset
}

var noReadings = clockReadings{unknownOffset, unknownOffset}

func (r *Replica) tellClocks(m Message) Message {
	m.Clock, m.MachineClock = r.wallClock, timeAt(r.now, r.machineOffset)
	return m
}

// readingsOf returns the clock readings in m, whose Clock must be set.
func (r *Replica) readingsOf(m *Message) clockReadings {
	if m.MachineClock == 0 {
		return clockReadings{clockOffset(m.Clock, r.now), unknownOffset}
	}
	return clockReadings{clockOffset(m.Clock, r.now), clockOffset(m.MachineClock, r.now)}
}

// withTime returns p with the current time encoded into its data. If the entry's stamp would lag that time by no more
// than a heartbeat interval, as message delays cause it to, the stamp is advanced. The two are therefore usually equal.
func (r *Replica) withTime(l *leader, p Proposal, encode func(data []byte, stamp, now Stamp) []byte) Proposal {
	stamp, now := max(r.nextStamp(l), p.After+1), r.TimeOfDay()
	if stamp < now && now-stamp <= Stamp(r.config.HeartbeatInterval) {
		stamp = now
	}
	return Proposal{After: stamp - 1, Data: encode(p.Data, stamp, now)}
}
