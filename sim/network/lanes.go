package network

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Lanes is the alternative to [Bandwidth] that behaves like the real transport. Each link has a small lane and a bulk
// lane. A lane delivers its packets in order, and drops the oldest if too many bytes wait. While both lanes have packets,
// each gets half of the bandwidth.
//
// A later packet can delay or displace an earlier one, so Lanes is not a [Rule]. The world passes it the packets that the
// rules let through.
type Lanes struct {
	clock     Clock
	queue     [laneCount]int // the maximum number of bytes that may wait in each lane
	bandwidth func(from, to actors.NodeID) int
	links     map[link]*sharedLink
	used      []*sharedLink // in the order of their first use
	dropped   uint64
}

// A Clock gives access to simulated time.
type Clock interface {
	Now() time.Duration
	// At calls f at time t.
	At(t time.Duration, f func())
}

const (
	smallLane = iota
	bulkLane
	laneCount
)

// A sharedLink is one direction between two nodes.
type sharedLink struct {
	link
	lanes     [laneCount]lane
	perSecond int           // zero is unlimited
	updatedAt time.Duration // transmission has been accounted for up to this time
	wakeAt    time.Duration // when the next packet will have left, or zero
}

type lane struct {
	waiting        []waitingPacket // the first is being transmitted
	bytes          int             // the total size of the waiting packets
	transmitted    int64           // the progress of the first packet, in bytes times time.Second
	unacknowledged []sentPacket    // packets that have left, but whose arrival the sender does not know of yet
	lastArrival    time.Duration
	queued         uint64
	carried        uint64
}

type waitingPacket struct {
	size   int
	travel time.Duration
	done   func(arrival time.Duration, lost string)
}

type sentPacket struct {
	size           int
	acknowledgedAt time.Duration
}

// NewLanes returns idle links without a limit on their bandwidth. The arguments are the capacities of the lanes'
// queues, in bytes.
func NewLanes(clock Clock, smallQueue, bulkQueue int) *Lanes {
	return &Lanes{clock: clock, queue: [laneCount]int{smallQueue, bulkQueue}, links: map[link]*sharedLink{}}
}

// Limit sets the bytes per second of each link. A result of zero, or a nil function, means no limit.
func (n *Lanes) Limit(bandwidth func(from, to actors.NodeID) int) {
	n.bandwidth = bandwidth
	for _, l := range n.used {
		n.advance(l)
		l.perSecond = n.bandwidthOf(l.link)
		n.advance(l)
	}
}

func (n *Lanes) bandwidthOf(l link) int {
	if n.bandwidth == nil {
		return 0
	}
	return n.bandwidth(l.from, l.to)
}

// Dropped returns how many packets the full queues have dropped.
func (n *Lanes) Dropped() uint64 { return n.dropped }

// Disconnect drops all packets that are queued on the links from and to a node, because its process has ended.
func (n *Lanes) Disconnect(node actors.NodeID) {
	for _, l := range n.used {
		if l.from != node && l.to != node {
			continue
		}
		n.advance(l)
		for i := range l.lanes {
			for a := &l.lanes[i]; len(a.waiting) > 0; a.transmitted = 0 {
				a.remove(0).done(0, "broken connection")
			}
		}
	}
}

// Carry queues a packet, whose travel time starts when it leaves the queue. Carry calls done once: with the arrival
// time when the packet has left, or with the reason why it was lost.
func (n *Lanes) Carry(from, to actors.NodeID, m actors.Message, size int, travel time.Duration, done func(arrival time.Duration, lost string)) {
	l := n.links[link{from, to}]
	if l == nil {
		l = &sharedLink{link: link{from, to}, perSecond: n.bandwidthOf(link{from, to})}
		n.links[l.link], n.used = l, append(n.used, l)
	}
	n.advance(l)
	chosen := smallLane
	if actors.TakesBulkLane(m, size, func(bytes int) bool { return l.lanes[smallLane].state().Pending > uint64(bytes) }) {
		chosen = bulkLane
	}
	a := &l.lanes[chosen]
	for len(a.waiting) > 1 && a.bytes-a.waiting[0].size+size > n.queue[chosen] {
		n.dropped++
		a.remove(1).done(0, "full queue")
	}
	a.waiting = append(a.waiting, waitingPacket{size, travel, done})
	a.bytes += size
	a.queued += uint64(size)
	n.advance(l)
}

// BulkLane returns what a sender knows about its bulk lane to another node.
func (n *Lanes) BulkLane(from, to actors.NodeID) actors.Lane {
	l := n.links[link{from, to}]
	if l == nil {
		return actors.Lane{}
	}
	n.advance(l)
	return l.lanes[bulkLane].state()
}

// advance lets a link transmit until now, and arranges to be called again when its next packet has left.
func (n *Lanes) advance(l *sharedLink) {
	now := n.clock.Now()
	for {
		first, remaining := l.nextToLeave()
		if first == nil {
			l.updatedAt = now
			break
		}
		leavesAt := l.updatedAt + remaining
		l.transmit(min(leavesAt, now))
		if leavesAt <= now {
			first.release(leavesAt)
			continue
		}
		if l.wakeAt <= now || leavesAt < l.wakeAt {
			l.wakeAt = leavesAt
			n.clock.At(leavesAt, func() { n.advance(l) })
		}
		break
	}
	for i := range l.lanes {
		l.lanes[i].acknowledge(now)
	}
}

// share returns the bytes per second of each lane that has packets.
func (l *sharedLink) share() int64 {
	if len(l.lanes[smallLane].waiting) > 0 && len(l.lanes[bulkLane].waiting) > 0 {
		return int64(l.perSecond+1) / 2
	}
	return int64(l.perSecond)
}

// nextToLeave returns the lane whose first packet will be complete first, or nil, and how long that takes.
func (l *sharedLink) nextToLeave() (first *lane, remaining time.Duration) {
	share := l.share()
	for i := range l.lanes {
		a := &l.lanes[i]
		if len(a.waiting) == 0 {
			continue
		}
		if share == 0 {
			return a, 0
		}
		rest := max(int64(a.waiting[0].size)*int64(time.Second)-a.transmitted, 0)
		if d := time.Duration((rest + share - 1) / share); first == nil || d < remaining {
			first, remaining = a, d
		}
	}
	return first, remaining
}

// transmit gives each busy lane its share of the bandwidth up to a time, before which no packet is complete.
func (l *sharedLink) transmit(until time.Duration) {
	amount := l.share() * int64(until-l.updatedAt)
	for i := range l.lanes {
		if a := &l.lanes[i]; len(a.waiting) > 0 {
			a.transmitted += amount
		}
	}
	l.updatedAt = until
}

// release sends the first packet off. It arrives after the packets that left before it.
func (a *lane) release(now time.Duration) {
	p := a.remove(0)
	a.transmitted, a.lastArrival = 0, max(a.lastArrival, now+p.travel)
	a.unacknowledged = append(a.unacknowledged, sentPacket{p.size, a.lastArrival + p.travel})
	a.carried += uint64(p.size)
	p.done(a.lastArrival, "")
}

// remove takes the first or the second packet out of the queue.
func (a *lane) remove(i int) waitingPacket {
	p := a.waiting[i]
	a.waiting[i] = a.waiting[0]
	a.waiting[0] = waitingPacket{}
	a.waiting, a.bytes = withoutFirst(a.waiting), a.bytes-p.size
	return p
}

// withoutFirst returns the rest of a queue. A queue that becomes empty keeps its last slot, so that a link that carries
// one packet at a time allocates nothing.
func withoutFirst[T any](queue []T) []T {
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}

func (a *lane) acknowledge(now time.Duration) {
	for len(a.unacknowledged) > 0 && a.unacknowledged[0].acknowledgedAt <= now {
		a.unacknowledged = withoutFirst(a.unacknowledged)
	}
}

// state counts bytes as carried once they have left, and as pending until they are acknowledged.
func (a *lane) state() actors.Lane {
	pending := a.bytes
	for _, p := range a.unacknowledged {
		pending += p.size
	}
	return actors.Lane{Queued: a.queued, Pending: uint64(pending), Carried: a.carried + uint64(a.transmitted/int64(time.Second))}
}
