package router

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

// A waiter whose keys lie in several partitions has a ticket for each key. To send them all would take
// messages in proportion to waiters times keys, each time idle workers repeat their commands. So an actor that has
// sent ActorConfig.Limit tickets holds further ones back, in arrival order, and sends two stand-ins for each key:
//
//   - The probe gets a place for the tickets that were held before it was made, and shows that the key had
//     nothing for them. From then on their waiters may time out.
//   - The sentinel keeps the place of the first held ticket at the leader. When its turn comes, the first
//     held tickets join with their own places. When the leader has them all, the sentinel leaves the element to
//     whoever is first then. It waits for that because a Join may be lost or overtaken.
const (
	standIns = 2
	// ticketsPerTurn is how many held tickets are sent when a stand-in has its turn. A key with fewer tickets
	// at the leader holds none back.
	ticketsPerTurn = 32
	// probesPerSilence limits the probes of a key in each ActorConfig.Silence.
	probesPerSilence = 10
	// heldRank puts tickets that were held behind the others of their place, in arrival order.
	heldRank = 1 << 63
)

// A line is what tickets wait for: the keys of one waiter, or one key that split waiters share.
type line struct {
	partition *partition
	keys      []string // see [store.QualifiedKey]
	kind      uint8
	shared    bool

	conditions []string // set for streams, after the waiter's first read

	tickets int // tickets of waiters, without the stand-ins
	sent    int // tickets that are not held, with the stand-ins
	// held are the tickets that the leader does not know of. Those without a place are at the end.
	held            list[*ticket]
	probe, sentinel *ticket // or nil
	probed          uint64  // the rank of the last ticket that the probe stands for
	probePause      timer
	joining         int // tickets that the sentinel waits for
}

type lineKey struct {
	key  string
	kind uint8
}

// sharedLine returns the line of one key.
func (p *partition) sharedLine(key string, kind uint8) *line {
	l := p.tickets.lines[lineKey{key, kind}]
	if l == nil {
		l = &line{partition: p, keys: []string{key}, kind: kind, shared: true}
		if p.tickets.lines == nil {
			p.tickets.lines = map[lineKey]*line{}
		}
		p.tickets.lines[lineKey{l.keys[0], kind}] = l
	}
	return l
}

// retain counts a new ticket of a waiter.
func (l *line) retain() {
	load := &l.partition.actor.waiting
	load.tickets++
	if l.tickets++; l.tickets == 1 {
		load.tickets, load.bytes = load.tickets+standIns, load.bytes+message.WaiterBytes(l.keys)
	}
}

// release undoes retain when the waiter has ended.
func (l *line) release() {
	load := &l.partition.actor.waiting
	load.tickets--
	if l.tickets--; l.tickets > 0 {
		return
	}
	load.tickets, load.bytes = load.tickets-standIns, load.bytes-message.WaiterBytes(l.keys)-l.conditionBytes()
	if l.shared {
		delete(l.partition.tickets.lines, lineKey{l.keys[0], l.kind})
	}
}

// admit sends the ticket of a new waiter to the leader, or holds it back.
func (l *line) admit(t *ticket) {
	load, config := &l.partition.actor.waiting, &l.partition.actor.config
	if l.held.count == 0 && (l.sent < config.Scale.Count(ticketsPerTurn) || load.sent < config.Scale.Count(config.Limit)) {
		t.send()
		return
	}
	load.held++
	t.rank = heldRank | load.held
	l.held.pushBack(&t.link)
	l.updateStandIns()
}

// updateStandIns sends the stand-ins that the held tickets need, or drops them if none is held.
func (l *line) updateStandIns() {
	if l.held.count == 0 {
		dropStandIn(&l.probe)
		if l.joining == 0 {
			dropStandIn(&l.sentinel)
		}
		l.probePause.remove()
		return
	}
	a, first, last := l.partition.actor, l.held.first.value, l.held.last.value
	if l.sentinel == nil && first.place != 0 {
		l.sentinel = l.sendStandIn(first.place, first.rank)
	}
	if l.probe == nil && last.place == 0 && l.probePause.list == nil {
		l.probe, l.probed = l.sendStandIn(0, first.rank), last.rank
		a.timers.set(&l.probePause, l, a.now+a.config.Silence/probesPerSilence)
	}
}

func (l *line) expire(actors.Context) { l.updateStandIns() }

func (l *line) sendStandIn(place, rank uint64) *ticket {
	t := &ticket{line: l, place: place, rank: rank}
	t.link.value = t
	t.send()
	return t
}

func dropStandIn(standIn **ticket) {
	if t := *standIn; t != nil {
		*standIn = nil
		t.leave()
	}
}

// standInParked is called when a stand-in has its place.
func (l *line) standInParked(t *ticket) {
	if t != l.probe {
		return
	}
	var placed []*ticket
	for k := l.held.last; k != nil && k.value.place == 0; k = k.prev {
		if k.value.rank <= l.probed {
			placed = append(placed, k.value)
		}
	}
	if l.sentinel == nil && len(placed) > 0 {
		l.sentinel, l.probe = t, nil
	}
	dropStandIn(&l.probe)
	for _, held := range placed {
		held.setPlace(t.place)
	}
	l.updateStandIns()
	for _, held := range slices.Backward(placed) {
		held.waiter.placed()
	}
}

// standInCalled is called when a stand-in has its turn, or was refused. The first held tickets then get
// answers of their own.
func (l *line) standInCalled(t *ticket) {
	if t == l.sentinel && l.joining > 0 {
		return // the leader repeats its call
	}
	for i := 0; i < l.partition.actor.config.Scale.Count(ticketsPerTurn) && l.held.count > 0; i++ {
		held := l.held.first.value
		held.send()
		if t == l.sentinel && held.place != 0 {
			held.awaited = true
			l.joining++
		}
	}
	if t == l.probe {
		dropStandIn(&l.probe)
		l.probePause.remove() // elements are waiting
	} else if l.joining == 0 {
		dropStandIn(&l.sentinel)
	}
	l.updateStandIns()
}

// arrived is called when the leader has answered a ticket, or the ticket has left.
func (l *line) arrived(t *ticket) {
	if !t.awaited {
		return
	}
	t.awaited = false
	if l.joining--; l.joining == 0 {
		dropStandIn(&l.sentinel)
		l.updateStandIns()
	}
}
