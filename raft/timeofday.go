package raft

import "time"

// Stamps must never run far ahead, so they go by a [Clock], which doubts what a machine shows for a minute after
// that was set, and after a start with an old log. A lifetime that was counted from such a time would end as soon
// as the doubt does. So commands are told a time of their own, for which the majority decides at once.

// clocksAgree is by how much two times of day may differ and still confirm each other.
const clocksAgree = time.Minute

// TimeOfDay returns the time of a leader at its last step. It is the first of these:
//
//  1. what its machine shows, if that agrees with the time for stamps or with the machines of a majority;
//  2. what the machine of a follower shows, if those of a majority agree with it;
//  3. the time for stamps.
func (r *Replica) TimeOfDay() Stamp { return r.timeOfDay(r.now, r.machineOffset) }

// TimeOfDayAt is [Replica.TimeOfDay] between two steps, when the clocks of the machine show now and wall.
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

// majorityShows reports whether the machines of a majority agree with offset, if this machine has the offset own.
func (r *Replica) majorityShows(l *leader, own, offset time.Duration) bool {
	return hasQuorum(r.configuration(), func(id ID) bool {
		if id == r.config.ID {
			return agree(offset, own)
		}
		return agree(offset, l.voter(id).machineOffset)
	})
}

// readMachineClock takes the time of day of this step. If that has jumped, what a leader knows of the other
// machines may be outdated as well: all may have been set, or suspended together.
func (r *Replica) readMachineClock(wall Stamp) {
	before := r.machineOffset
	r.machineOffset = clockOffset(wall, r.now)
	if l, leading := r.role.(*leader); leading && !agree(before, r.machineOffset) {
		l.clockRound = l.reads.lastRound + 1
	}
}

// knowsTime reports whether a majority has told its clocks since that of the leader last jumped.
func (r *Replica) knowsTime(l *leader) bool {
	if !r.awaitsClocks(l) {
		l.clockRound = 0
	}
	return l.clockRound == 0
}

// awaitsClocks is the opposite of [Replica.knowsTime], and changes nothing.
func (r *Replica) awaitsClocks(l *leader) bool {
	reported := func(id ID) bool { return id == r.config.ID || l.voter(id).answeredRound >= l.clockRound }
	return l.clockRound != 0 && !hasQuorum(r.configuration(), reported)
}

// clockReadings are what a voter has told of its time of day, as offsets from the monotonic clock here.
type clockReadings struct {
	clockOffset   time.Duration // of its [Clock], or unknownOffset
	machineOffset time.Duration // of what its machine shows, or unknownOffset
}

var noReadings = clockReadings{unknownOffset, unknownOffset}

func (r *Replica) tellClocks(m Message) Message {
	m.Clock, m.MachineClock = r.wallClock, timeAt(r.now, r.machineOffset)
	return m
}

// readingsOf returns those of a message that has a Clock.
func (r *Replica) readingsOf(m *Message) clockReadings {
	if m.MachineClock == 0 {
		return clockReadings{clockOffset(m.Clock, r.now), unknownOffset}
	}
	return clockReadings{clockOffset(m.Clock, r.now), clockOffset(m.MachineClock, r.now)}
}

// withTime lets p tell the time of day. A stamp that would lag by the delay of a message is moved up to
// that time, so as a rule the two are equal.
func (r *Replica) withTime(l *leader, p Proposal, encode func(data []byte, stamp, now Stamp) []byte) Proposal {
	stamp, now := max(r.nextStamp(l), p.After+1), r.TimeOfDay()
	if stamp < now && now-stamp <= Stamp(r.config.HeartbeatInterval) {
		stamp = now
	}
	return Proposal{After: stamp - 1, Data: encode(p.Data, stamp, now)}
}
