package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// roundTripSamples is how many recent round trips are kept. The shortest is reported, because the longer ones measure
	// how busy the two processes were.
	roundTripSamples = 20
	// overdueIntervals is how many heartbeat intervals may pass before a heartbeat is overdue.
	overdueIntervals = 5
	// A link is unstable if it has failed unstableLapses times within lapseWindow election timeouts. It is stable again
	// when it has not failed for calmTimeouts election timeouts.
	unstableLapses = 3
	lapseWindow    = 30
	calmTimeouts   = 10
)

// A linkMeter measures the link to one process of another member.
type linkMeter struct {
	// clock is the Clock of a heartbeat that has yet to be echoed, or zero. That heartbeat arrived at arrived.
	clock, arrived time.Duration
	roundTrips     []time.Duration // oldest first
	lapses         []time.Duration // when the member was heard again after a silence, oldest first
	flaps          flapDetector
	carried        uint64 // [actors.Lane.Carried] at the last tick
	busyUntil      time.Duration
	misses         missCounter
	poor           bool // see withdrawal.go
	isLong         bool // the round trip has reached [reach.RemoteDelay], and has not fallen to half of that since
}

// receive measures a heartbeat. wasSilent reports that it ends a silence.
func (l *linkMeter) receive(b Heartbeat, now time.Duration, wasSilent bool) {
	if wasSilent {
		l.roundTrips = nil
		l.lapses = appendRecent(l.lapses, now, unstableLapses)
	}
	l.clock, l.arrived = b.Clock, now
	if b.Echo != 0 {
		l.roundTrips = appendRecent(l.roundTrips, max(now-b.Echo, time.Microsecond), roundTripSamples)
	}
}

// appendRecent appends to a list, and drops its oldest element if it would exceed the limit.
func appendRecent(list []time.Duration, d time.Duration, limit int) []time.Duration {
	if len(list) == limit {
		list = slices.Delete(list, 0, 1)
	}
	return append(list, d)
}

// echo returns the [Heartbeat.Echo] of the next heartbeat. Each clock reading is echoed once, so that the difference
// between the two clocks' rates stays insignificant.
func (l *linkMeter) echo(now time.Duration) time.Duration {
	if l.clock == 0 {
		return 0
	}
	echo := l.clock + now - l.arrived
	l.clock = 0
	return echo
}

// roundTrip returns the shortest recent round trip, or zero.
func (l *linkMeter) roundTrip() time.Duration {
	if len(l.roundTrips) == 0 {
		return 0
	}
	return slices.Min(l.roundTrips)
}

// isTooSlow reports whether all recent round trips took at least 40% of the election timeout. With the default timeout, a
// command across partitions then needs almost all of its own timeout.
func (l *linkMeter) isTooSlow(timeout time.Duration) bool {
	return len(l.roundTrips) == roundTripSamples && l.roundTrip() >= timeout*2/5
}

// distantMembers reports to the heartbeats' owner which members are clearly farther away than the nearest working member.
type distantMembers []ring.NodeID

// linkBecameLong reports to the heartbeats' owner that some replica may have become [reach.Remote].
type linkBecameLong struct{}

// becameLong updates isLong, and reports whether it has just been set.
func (l *linkMeter) becameLong() bool {
	wasLong, d := l.isLong, l.roundTrip()
	l.isLong = d >= reach.RemoteDelay || (wasLong && d >= reach.RemoteDelay/2)
	return l.isLong && !wasLong
}

// reportDistances sends [linkBecameLong], and [distantMembers] if they have changed.
func (h *heartbeats) reportDistances(ctx actors.Context) {
	reached := make([]ring.NodeID, 0, len(h.members))
	for i := range h.members {
		if m := &h.members[i]; !m.hearing.Broken() {
			reached = append(reached, ring.NodeID(m.id))
			if m.link.becameLong() {
				ctx.Send(h.owner, linkBecameLong{})
			}
		}
	}
	distant := reach.Distant(reached, func(id ring.NodeID) time.Duration { return h.member(actors.NodeID(id)).link.roundTrip() })
	if !slices.Equal(distant, h.distant) {
		h.distant = distant
		ctx.Send(h.owner, h.distant)
	}
}

// describeLink adds the measurements of the link to a member that is not silent to its hearing.
func (h *heartbeats) describeLink(hearing *wire.Hearing, m *member, now time.Duration) {
	hearing.Overdue = m.run == 0 || now-m.lastHeartbeat > overdueIntervals*h.interval
	if len(m.link.roundTrips) > 0 && !hearing.Deaf {
		hearing.RoundTrip = m.link.roundTrip()
		hearing.TooSlow = m.link.isTooSlow(h.timeout)
	}
	if lapses := m.link.lapses; len(lapses) == unstableLapses {
		first, last := lapses[0], lapses[len(lapses)-1]
		hearing.Unstable = last-first <= lapseWindow*h.timeout && now-last <= calmTimeouts*h.timeout
	}
	causesWithdrawal := m.link.poor && (h.withdrawal.standing == withdrawn || m.report.standing == withdrawn)
	hearing.Unstable = hearing.Unstable || (causesWithdrawal && !hearing.TooSlow)
}
