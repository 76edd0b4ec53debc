package actorstest

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// tiny is a minimal World with a single message queue. It is correct unless a test injects faults.
type tiny struct {
	faults faults
	now    time.Duration
	random *rand.Rand
	queue  []*packet
	nodes  map[actors.NodeID]*tinyNode
}

// faults are the ways in which a tiny world can be broken.
type faults struct {
	route          func(w *tiny, p *packet) bool // may modify p; returns false to drop it
	clock          func(w *tiny) time.Duration
	due            func(d time.Duration) time.Duration
	rand           func(w *tiny) uint64
	reentrant      bool // deliver inside Send
	neverFlush     bool
	overFlush      bool
	flushFirst     bool
	noCodec        bool
	noCancel       bool
	noStart        bool
	early          bool // deliver messages before Started
	wrongSelf      bool
	immortal       bool // timers outlive actors
	crashSurvivors bool // actors outlive crashes
	unstopped      bool
	ignoredHalt    bool
	marksAfterHalt bool // halted nodes still count marks
	oneMark        bool // all marks share one counter
	shareMarks     bool // all nodes share their counters
	wrongHalt      bool
	disk           func(l *tinyLog, op string)
	unsealed       bool                                        // sealed files can be written
	store          func(w *tiny, n *tinyNode, op, name string) // replaces the disk's operations
	answer         func(w *tiny, answers []actors.Message) []actors.Message
}

type packet struct {
	from, to actors.Ref
	m        actors.Message
	at       time.Duration
	life     *tinyActor // the actor that set the timer or used the disk, or nil
	cancel   bool
}

type tinyNode struct {
	id     actors.NodeID
	down   bool
	halted error
	actors map[string]*tinyActor
	logs   map[string]*tinyLog
	drafts map[string][][]byte // files that are not sealed
	sealed map[string][][]byte
	bad    map[string]bool // records and pieces that are damaged
	marks  map[string]int
}

type tinyLog struct{ records, synced [][]byte }

type tinyActor struct {
	w     *tiny
	node  *tinyNode
	ref   actors.Ref
	actor actors.Actor
	awake bool // has received Started
	dead  bool
}

func newTiny(faults faults) *tiny {
	w := &tiny{faults: faults, random: rand.New(rand.NewPCG(1, 2)), nodes: map[actors.NodeID]*tinyNode{}}
	for id := actors.NodeID(1); id <= 3; id++ {
		w.nodes[id] = &tinyNode{id: id, actors: map[string]*tinyActor{}, logs: map[string]*tinyLog{},
			drafts: map[string][][]byte{}, sealed: map[string][][]byte{}, bad: map[string]bool{}, marks: map[string]int{}}
	}
	return w
}

func (w *tiny) Spawn(node actors.NodeID, name string, a actors.Actor) {
	w.spawn(actors.Ref{}, w.nodes[node], name, a)
}

func (w *tiny) spawn(from actors.Ref, node *tinyNode, name string, a actors.Actor) actors.Ref {
	ref := actors.Ref{Node: node.id, Name: name}
	node.actors[name] = &tinyActor{w: w, node: node, ref: ref, actor: a, awake: w.faults.noStart || w.faults.early}
	if !w.faults.noStart {
		w.push(&packet{from: from, to: ref, m: actors.Started{}, at: w.now})
	}
	return ref
}

func (w *tiny) Post(to actors.Ref, m actors.Message) { w.push(&packet{to: to, m: m, at: w.now}) }

// push inserts p into the queue, which is sorted by time.
func (w *tiny) push(p *packet) {
	if w.faults.route != nil && !w.faults.route(w, p) {
		return
	}
	at := len(w.queue)
	for at > 0 && w.queue[at-1].at > p.at {
		at--
	}
	w.queue = slices.Insert(w.queue, at, p)
}

func (w *tiny) Settle(done func() bool) bool {
	for range 20_000 {
		if done() {
			return true
		}
		if len(w.queue) == 0 {
			return false
		}
		w.step()
	}
	return false
}

// step runs one turn. It delivers the first packet, and possibly the next few packets for the same actor.
func (w *tiny) step() {
	first := w.queue[0]
	a := w.lookup(first)
	received := 0
	for range 1 + w.random.IntN(4) {
		if len(w.queue) == 0 || w.queue[0].to != first.to {
			break
		}
		p := w.queue[0]
		w.queue = w.queue[1:]
		w.now = max(w.now, p.at)
		if w.deliver(a, p) {
			received++
		}
	}
	if received > 0 {
		w.flush(a)
	}
}

func (w *tiny) lookup(p *packet) *tinyActor {
	node := w.nodes[p.to.Node]
	if node == nil || node.down {
		return nil
	}
	return node.actors[p.to.Name]
}

func (w *tiny) deliver(a *tinyActor, p *packet) bool {
	stale := p.life != nil && p.life != a && !w.faults.immortal
	if a == nil || a.dead || p.cancel || stale {
		return false
	}
	if _, ok := p.m.(actors.Started); ok {
		a.awake = true
	}
	if !a.awake {
		return false // sent before the actor was spawned
	}
	if w.faults.flushFirst {
		w.flush(a)
	}
	a.actor.Receive(a, p.from, p.m)
	return true
}

func (w *tiny) flush(a *tinyActor) {
	f, ok := a.actor.(actors.Flusher)
	if !ok || w.faults.neverFlush || a.dead {
		return
	}
	f.Flush(a)
	if w.faults.overFlush {
		f.Flush(a)
	}
}

func (w *tiny) Crash(node actors.NodeID) {
	n := w.nodes[node]
	n.down = true
	if !w.faults.crashSurvivors {
		n.lose()
	}
	w.store(n, "crash", "")
	for _, l := range n.logs {
		kept := len(l.synced) + w.random.IntN(len(l.records)-len(l.synced)+1)
		l.records = l.records[:kept]
		if w.faults.disk != nil {
			w.faults.disk(l, "crash")
		}
		l.synced = slices.Clone(l.records)
	}
}

func (n *tinyNode) lose() {
	for _, a := range n.actors {
		a.dead = true
	}
	n.actors = map[string]*tinyActor{}
}

func (w *tiny) Restart(node actors.NodeID) {
	w.nodes[node].down, w.nodes[node].halted = false, nil
	clear(w.nodes[node].marks)
}

func (w *tiny) Marked(node actors.NodeID, name string) int { return w.nodes[node].marks[name] }

func (w *tiny) Halted(node actors.NodeID) error { return w.nodes[node].halted }

func (a *tinyActor) Self() actors.Ref {
	if a.w.faults.wrongSelf {
		return actors.Ref{Node: a.ref.Node, Name: a.ref.Name + "?"}
	}
	return a.ref
}

func (a *tinyActor) Now() time.Duration {
	if a.w.faults.clock != nil {
		return a.w.faults.clock(a.w)
	}
	return a.w.now
}

func (a *tinyActor) Rand() uint64 {
	if a.w.faults.rand != nil {
		return a.w.faults.rand(a.w)
	}
	return a.w.random.Uint64()
}

func (a *tinyActor) Send(to actors.Ref, m actors.Message) {
	p := &packet{from: a.ref, to: to, m: m, at: a.w.now}
	if to.Node != a.ref.Node {
		p.at += time.Millisecond
		p.m = a.w.travel(m)
	}
	if target := a.w.lookup(p); a.w.faults.reentrant && target != nil {
		a.w.deliver(target, p)
		return
	}
	a.w.push(p)
}

func (w *tiny) travel(m actors.Message) actors.Message {
	if w.faults.noCodec {
		return m
	}
	b, err := Codec{}.Append(nil, m)
	if err != nil {
		panic(err)
	}
	if m, err = (Codec{}).Decode(b); err != nil {
		panic(err)
	}
	return m
}

func (a *tinyActor) After(d time.Duration, m actors.Message) func() {
	if a.w.faults.due != nil {
		d = a.w.faults.due(d)
	}
	p := &packet{from: a.ref, to: a.ref, m: m, at: a.w.now + d, life: a}
	a.w.push(p)
	return func() { p.cancel = !a.w.faults.noCancel }
}

func (a *tinyActor) Spawn(name string, actor actors.Actor) actors.Ref {
	return a.w.spawn(a.ref, a.node, name, actor)
}

func (a *tinyActor) Stop(ref actors.Ref) {
	if target := a.node.actors[ref.Name]; target != nil && !a.w.faults.unstopped {
		target.dead = true
		delete(a.node.actors, ref.Name)
	}
}

func (a *tinyActor) Halt(err error) {
	a.node.halted = err
	if a.w.faults.wrongHalt {
		a.node.halted = fmt.Errorf("halted: %v", err)
	}
	if !a.w.faults.ignoredHalt {
		a.node.down = true
		a.node.lose()
	}
}

func (a *tinyActor) Mark(name string) {
	if a.w.faults.oneMark {
		name = "world/first"
	}
	for _, n := range a.w.nodes {
		if (n == a.node || a.w.faults.shareMarks) && (!a.node.down || a.w.faults.marksAfterHalt) {
			n.marks[name]++
		}
	}
}

func (a *tinyActor) Wall() time.Time   { return time.Unix(0, 0).Add(a.w.now) }
func (a *tinyActor) Log() *slog.Logger { return slog.New(slog.DiscardHandler) }
func (a *tinyActor) Disk() actors.Disk { return tinyDisk{a} }
