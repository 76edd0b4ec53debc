package raft

import (
	"slices"
	"time"
)

// Stamps must never run far ahead, so they come from a [Clock], which distrusts the wall clock for a minute after a
// jump or after a start with an old log. A TTL that was computed from that lagging time would expire as soon as the
// Clock caught up. Commands therefore use a separate time, [Replica.TimeOfDay], which follows a majority of the wall
// clocks immediately.
//
// A leader keeps the majority's time as an offset from its monotonic clock, and moves that offset only as far as the wall
// clocks of a majority prove it wrong. Neither a minority of clocks nor a delayed message can therefore move it.

// clockTolerance is the difference from the majority's time below which a leader uses its own wall clock. A TTL can
// end early by twice as much: if it starts by a clock that is behind, and ends by a clock that is ahead.
const clockTolerance = 500 * time.Millisecond

// A timeStage says whether a leader may rely on the majority's time that it knows.
type timeStage uint8

const (
	timeConfirmed timeStage = iota
	// timeUnconfirmed follows a long gap between two steps. The group was probably idle, but all clocks of the node may have
	// jumped ahead. Proposals are accepted only while that cannot expire anything.
	timeUnconfirmed
	// timeAwaited follows an election or a jump of the wall clock. No proposal that records the time is accepted.
	timeAwaited
)

// clockReadings are the times that a voter has reported, as offsets from the local monotonic clock.
type clockReadings struct {
	hasReported bool          // it has answered, although an old release reports no clocks
	clockOffset time.Duration // offset of the voter's [Clock], or unknownOffset
	// wall bounds the offset of the voter's wall clock, which it read between the request and the response.
	wall clockSpan
}

var noReadings = clockReadings{clockOffset: unknownOffset, wall: anyOffset}

// anyOffset is the span of a clock that has not been reported.
var anyOffset = clockSpan{unknownOffset, maxOffset}

// TimeOfDay returns the current time as of the last step. That is the local wall clock, unless this replica leads and its
// clock differs from the majority's time by [clockTolerance] or more.
func (r *Replica) TimeOfDay() Stamp { return r.timeOfDay(r.now, r.machineOffset) }

// TimeOfDayAt is like [Replica.TimeOfDay], but is for use between two steps. now and wall are the current monotonic and
// wall clock times.
func (r *Replica) TimeOfDayAt(now time.Duration, wall Stamp) Stamp {
	return r.timeOfDay(now, clockOffset(wall, now))
}

func (r *Replica) timeOfDay(now, own time.Duration) Stamp {
	if _, leading := r.role.(*leader); leading && !agree(own, r.majorityOffset) {
		return timeAt(now, r.majorityOffset)
	}
	return timeAt(now, own)
}

func agree(a, b time.Duration) bool { return (a - b).Abs() < clockTolerance }

// readMachineClock records the wall clock time of this step, which comes gap after the previous step. If a clock may have
// jumped, a leader's readings of the other clocks may be outdated, because all machines may have been adjusted together.
func (r *Replica) readMachineClock(wall Stamp, gap time.Duration) {
	before := r.machineOffset
	r.machineOffset = clockOffset(wall, r.now)
	l, leading := r.role.(*leader)
	switch {
	case !leading:
	case !agree(before, r.machineOffset):
		r.forgetClocks(l, timeAwaited)
		r.wakeLeader(l)
		l.nextHeartbeat = r.now
	case gap > r.config.ElectionTimeout:
		r.forgetClocks(l, max(l.timeStage, timeUnconfirmed))
	}
}

// forgetClocks discards the readings of the wall clocks, also those that are on their way.
func (r *Replica) forgetClocks(l *leader, stage timeStage) {
	l.timeStage, l.clocksDue = stage, 0
	for i := range l.followers {
		p := &l.followers[i]
		p.hasReported, p.wall, p.clockRequest = false, anyOffset, sentRound{}
	}
}

// adoptTime chooses the majority's time from which a new leader starts. If its voters do not confirm its own clock, that is the
// time of the previous leader, or else the time used for stamps.
func (r *Replica) adoptTime(l *leader) {
	switch {
	case r.majorityShows(l, r.machineOffset):
		r.majorityOffset = r.machineOffset
	case r.majorityOffset == unknownOffset:
		r.majorityOffset = r.clockOffset()
	}
	l.timeStage = timeAwaited
	r.followMajority(l)
}

// followMajority moves the majority's time into the range that the readings allow, and ends a wait for readings.
func (r *Replica) followMajority(l *leader) {
	c := r.configuration()
	proven := clockSpan{
		earliest: quorumValue(c, func(id ID) time.Duration { return r.wallOf(l, id).earliest }),
		// The complement reverses the order without overflow, so this is the least offset that a majority has not passed.
		latest: ^quorumValue(c, func(id ID) time.Duration { return ^r.wallOf(l, id).latest }),
	}
	r.majorityOffset = proven.clamp(r.majorityOffset)
	if l.timeStage != timeConfirmed && r.hasEnoughClocks(l) {
		l.timeStage = timeConfirmed
	}
}

// hasEnoughClocks reports whether a leader may stop waiting for readings. If the clocks of the first majority disagree, the
// other voters get one more heartbeat interval to decide between them.
func (r *Replica) hasEnoughClocks(l *leader) bool {
	c := r.configuration()
	hasReported := func(id ID) bool { return id == r.config.ID || l.voter(id).hasReported }
	if !hasQuorum(c, hasReported) {
		return false
	}
	if l.clocksDue == 0 {
		l.clocksDue = r.now + r.config.HeartbeatInterval
	}
	isExpected := func(id ID) bool { return !hasReported(id) && !r.Silent(id) }
	return r.majorityShows(l, r.majorityOffset) || !slices.ContainsFunc(c.Voters, isExpected) || r.now >= l.clocksDue
}

// majorityShows reports whether a majority has reported wall clocks that may agree with offset.
func (r *Replica) majorityShows(l *leader, offset time.Duration) bool {
	return hasQuorum(r.configuration(), func(id ID) bool {
		hasReported := id == r.config.ID || l.voter(id).hasReported
		return hasReported && agree(r.wallOf(l, id).clamp(offset), offset)
	})
}

// wallOf returns the bounds of the offset of a voter's wall clock.
func (r *Replica) wallOf(l *leader, id ID) clockSpan {
	if id == r.config.ID {
		return clockSpan{r.machineOffset, r.machineOffset}
	}
	return l.voter(id).wall
}

// knowsTime reports whether a leader may append an entry that records the time. due is [Input.Due].
func (r *Replica) knowsTime(l *leader, due Stamp) bool {
	if l.timeStage == timeUnconfirmed && due != 0 && due <= r.TimeOfDay() {
		l.timeStage, l.nextHeartbeat = timeAwaited, r.now
	}
	return l.timeStage != timeAwaited
}

// requestClock records when a follower is asked for its clocks. While a request is unanswered, the response to a later round
// counts for that request, which only widens the reading.
func (r *Replica) requestClock(p *progress, round uint64) {
	if p.clockRequest.round == 0 {
		p.clockRequest = sentRound{round, r.now}
	}
}

// receiveClocks records the clocks in the response to a heartbeat.
func (r *Replica) receiveClocks(l *leader, p *progress, m *Message) {
	if m.Clock != 0 {
		p.clockOffset = clockOffset(m.Clock, r.now)
	}
	if request := p.clockRequest; request.round != 0 && m.Round >= request.round {
		p.clockReadings, p.clockRequest = r.readingsOf(m, request.at), sentRound{}
		r.followMajority(l)
	}
}

func (r *Replica) tellClocks(m Message) Message {
	m.Clock, m.MachineClock = r.wallClock, timeAt(r.now, r.machineOffset)
	return m
}

// readingsOf returns the clock readings in m, which answers a request that was sent no earlier than asked.
func (r *Replica) readingsOf(m *Message, asked time.Duration) clockReadings {
	readings := noReadings
	readings.hasReported = true
	if m.Clock != 0 {
		readings.clockOffset = clockOffset(m.Clock, r.now)
	}
	if m.MachineClock != 0 {
		readings.wall = clockSpan{clockOffset(m.MachineClock, r.now), clockOffset(m.MachineClock, asked)}
	}
	return readings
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
