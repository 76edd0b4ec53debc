package report

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
)

// A fate is what happened to one copy of a packet.
type fate uint8

const (
	arrived fate = iota
	lost
	underWay // it was still in transit when the run ended
)

// A copied is one copy of a packet, on its way from the sender to the receiver. A packet that is dropped at once has
// one copy too.
type copied struct {
	sent    int // the row in which it was sent
	fate    fate
	at      time.Duration // when it arrived or was lost
	row     int           // the row in which it was handled, or none
	blame   int           // the reason why it was lost, as an index into flights.blames
	another bool          // it is not the first copy of its packet to arrive
	late    bool          // it took far longer than other packets
}

// A flight is a packet that still has copies in transit or in a mailbox.
type flight struct {
	sent    int
	left    int   // how many copies are in transit
	waiting []int // copies that have arrived but were not handled yet
	arrived int
}

// flights tracks the packets of a run.
type flights struct {
	open   map[uint64]*flight // by packet number
	copies []copied
	blames names
}

func (f *flights) init() {
	f.open = map[uint64]*flight{}
	f.blames.init()
}

func (f *flights) sent(e *sim.Event, row int) {
	f.open[e.Packet] = &flight{sent: row, left: max(e.Copies, 1)}
}

func (f *flights) delivered(e *sim.Event) {
	g := f.open[e.Packet]
	if g == nil {
		return
	}
	g.left--
	g.waiting = append(g.waiting, len(f.copies))
	f.copies = append(f.copies, copied{sent: g.sent, at: e.At, another: g.arrived > 0})
	g.arrived++
}

func (f *flights) lost(e *sim.Event) {
	g := f.open[e.Packet]
	if g == nil {
		return
	}
	g.left--
	f.copies = append(f.copies, copied{sent: g.sent, fate: lost, at: e.At, blame: f.blames.number(e.Text)})
	f.settle(e.Packet, g)
}

// received notes that a copy is handled in the given row, and returns the row in which
// it was sent.
func (f *flights) received(packet uint64, row int) (sent int) {
	g := f.open[packet]
	if g == nil || len(g.waiting) == 0 {
		return none
	}
	f.copies[g.waiting[0]].row = row
	g.waiting = g.waiting[1:]
	f.settle(packet, g)
	return g.sent
}

// settle forgets a packet once all its copies are lost or handled.
func (f *flights) settle(packet uint64, g *flight) {
	if g.left <= 0 && len(g.waiting) == 0 {
		delete(f.open, packet)
	}
}

// lateFactor is how many times longer than the median a late packet travels. Ordinary delays stay far below this.
const lateFactor = 8

// all returns all copies in the order in which they were sent, including the copies still in transit at the end. It
// also returns the travel time from which a copy counts as late.
func (f *flights) all(r *rows, end time.Duration) (list []copied, limit time.Duration) {
	list = slices.Clone(f.copies)
	for _, g := range f.open { // any order: they are sorted below
		for range g.left {
			list = append(list, copied{sent: g.sent, fate: underWay, at: end})
		}
	}
	slices.SortStableFunc(list, func(a, b copied) int { return a.sent - b.sent })
	limit = lateFactor * f.median(r)
	for i := range list {
		c := &list[i]
		c.late = c.fate == arrived && c.at-r.list[c.sent].at > limit
	}
	return list, limit
}

// median returns the median travel time of the copies that arrived.
func (f *flights) median(r *rows) time.Duration {
	var times []time.Duration
	for _, c := range f.copies {
		if c.fate == arrived {
			times = append(times, c.at-r.list[c.sent].at)
		}
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// mail matches each message that was put into a mailbox with the turn in which its actor handled it. Packets are
// matched by their numbers; see flights. All other messages are matched by their order, because mailboxes are queues.
type mail struct {
	boxes   map[actors.Ref][]posted
	turn    map[actors.Ref]int    // the row of the last message that each actor handled
	running map[actors.NodeID]int // the row of each node's last turn, or of its start
	born    map[actors.Ref]int    // for an actor that has handled nothing yet, the row in which it was spawned
	asks    map[question]int      // the row of each disk request
	done    map[uint64]int        // the row of each disk request, by the event of its answer
}

// A posted is a message that waits in a mailbox.
type posted struct {
	from    actors.Ref
	cause   int
	kind    rowKind
	message actors.Message
	word    string // if set, replaces the word for the message
	text    string // if set, replaces the text of the message
}

func (p posted) describe() string {
	if p.text != "" {
		return p.text
	}
	return describe(p.message)
}

// A question identifies a disk request. The mark distinguishes syncs.
type question struct {
	by   actors.Ref
	log  string
	mark uint64
}

func (m *mail) init() {
	m.boxes = map[actors.Ref][]posted{}
	m.turn = map[actors.Ref]int{}
	m.running = map[actors.NodeID]int{}
	m.born = map[actors.Ref]int{}
	m.asks = map[question]int{}
	m.done = map[uint64]int{}
}

// began notes the row in which an actor begins to handle a message.
func (m *mail) began(who actors.Ref, row int) { m.turn[who], m.running[who.Node] = row, row }

// spawned records the row that caused an actor to be spawned. The spawner may have handled other messages by the time
// that the actor starts.
func (m *mail) spawned(e *sim.Event) { m.born[e.To] = m.running[e.Node] }

func (m *mail) post(to actors.Ref, p posted) { m.boxes[to] = append(m.boxes[to], p) }

// take removes and returns the mailbox entry for the local message that e delivers. Earlier entries from other senders
// were dropped, such as cancelled timers. An actor's start message comes before all messages that were sent to it.
func (m *mail) take(e *sim.Event) posted {
	box := m.boxes[e.To]
	for i, p := range box {
		if p.from == e.From && !(p.kind == local && word(p.message) != word(e.Message)) {
			m.boxes[e.To] = box[i+1:]
			return p
		}
	}
	cause := m.born[e.To]
	delete(m.born, e.To)
	return posted{from: e.From, cause: cause, kind: local, message: e.Message} // the actor's first message is its start message
}

// ask records the row of a disk request.
func (m *mail) ask(e *sim.Event, row int) {
	if e.Kind != sim.Appended {
		m.asks[questionOf(e, e.From)] = row
	}
}

// answered puts the answer of a disk into a mailbox.
func (m *mail) answered(e *sim.Event) {
	q := questionOf(e, e.To)
	text := e.Log
	if e.Err != nil {
		text += " error: " + e.Err.Error()
	}
	m.post(e.To, posted{cause: m.asks[q], kind: answer, word: e.Kind.String(), text: text})
	m.done[e.Seq] = m.asks[q]
	delete(m.asks, q)
}

// questionOf returns the disk request that an event makes or answers.
func questionOf(e *sim.Event, by actors.Ref) question {
	q := question{by: by, log: e.Log}
	if e.Kind == sim.SyncAsked || e.Kind == sim.SyncDone {
		q.mark = e.Mark + 1 // distinct from all other requests about a log, which have mark zero
	}
	return q
}

// crashed empties the mailboxes of a node.
func (m *mail) crashed(n actors.NodeID) {
	for r := range m.boxes { // any order: the iterations are independent
		if r.Node == n {
			delete(m.boxes, r)
		}
	}
	for r := range m.turn { // any order: the iterations are independent
		if r.Node == n {
			delete(m.turn, r)
		}
	}
	for q := range m.asks { // any order: the iterations are independent
		if q.by.Node == n {
			delete(m.asks, q)
		}
	}
}
