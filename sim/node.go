package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Boot starts the actors of a node, at its first start and at each restart. It must not retain the spawn function.
type Boot func(spawn func(name string, a actors.Actor) actors.Ref)

// A node is one simulated process and the machine it runs on.
type node struct {
	world *World
	id    actors.NodeID
	index uint32
	boot  Boot
	clock Clock
	disk  Disk
	cost  time.Duration

	up          bool
	paused      bool
	incarnation uint64
	ends        []time.Duration // when each earlier incarnation went down

	// The remaining fields belong to the current incarnation.
	actors     map[string]*actor
	random     map[string]*Stream // by actor name, so that a respawned actor does not repeat its predecessor's numbers
	recent     [recentMax]*actor  // a cache of the actors that packets arrived for, indexed by hash
	order      []*actor           // the actors in the order in which they were spawned
	ready      []*actor           // the actors that have mail, except current
	current    *actor             // the actor that is receiving a run of messages, which ends with a Flush
	runLeft    int                // how many more messages the run may have
	received   bool               // the run has delivered at least one message
	schedule   *Stream
	stepSeq    uint64 // the sequence number of the queue item for the next step, or 0
	free       time.Duration
	dying      bool // the node has crashed during the current call, whose further effects are ignored
	crash      plannedCrash
	unscreened []uint32 // the slots of the packets that wait for a [Screen] during a pause
	// bulkBytes counts what would have taken the bulk lane to each node, in a world without lanes.
	bulkBytes map[actors.NodeID]uint64
	// releasers include actors that have stopped, since an actor that stops itself is still running.
	releasers []actors.Releaser
}

// AddNode adds a node that boots at once.
func (w *World) AddNode(id actors.NodeID, boot Boot) {
	if w.byID[id] != nil || id == 0 {
		panic(fmt.Sprintf("sim: node ID %v is zero or already in use", id))
	}
	n := &node{world: w, id: id, index: uint32(len(w.nodes)), boot: boot,
		cost: w.config.Cost}
	n.clock.node = n
	if w.config.NewDisk != nil {
		n.disk = w.config.NewDisk(id, func(d time.Duration, f func()) {
			w.callAt(w.now+d, callback{f: f, node: n})
		})
	}
	w.nodes = append(w.nodes, n)
	w.byID[id] = n
	if id < actors.NodeID(len(w.servers)) {
		w.servers[id] = n
	}
	n.start()
}

// Spawn starts an actor on a running node, without a parent actor. The name must be unused.
func (w *World) Spawn(id actors.NodeID, name string, a actors.Actor) actors.Ref {
	n := w.mustNode(id)
	if !n.up {
		panic(fmt.Sprintf("sim: node %v is down", id))
	}
	return n.spawn(&w.nobody, name, a)
}

// Nodes returns the IDs of all nodes, in the order in which they were added.
func (w *World) Nodes() []actors.NodeID {
	ids := make([]actors.NodeID, len(w.nodes))
	for i, n := range w.nodes {
		ids[i] = n.id
	}
	return ids
}

// Up reports whether a node is running. A paused node counts as running.
func (w *World) Up(id actors.NodeID) bool { return w.mustNode(id).up }

// Paused reports whether a node is paused.
func (w *World) Paused(id actors.NodeID) bool { return w.mustNode(id).paused }

// Incarnation returns how many times a node was started.
func (w *World) Incarnation(id actors.NodeID) uint64 { return w.mustNode(id).incarnation }

// MailboxLen returns how many messages wait in the mailboxes of a node.
func (w *World) MailboxLen(id actors.NodeID) (messages int) {
	for _, a := range w.mustNode(id).order {
		messages += a.mail.len()
	}
	return messages
}

// InFlight returns how many packets of a node are in transit to other nodes, including duplicates.
func (w *World) InFlight(from actors.NodeID) (packets int) {
	for i := range w.packets.slots {
		if p := &w.packets.slots[i]; p.sender != nil && p.sender.node.id == from {
			packets++
		}
	}
	return packets
}

// SetCost changes the average time that one call of Receive or Flush takes on a node, to model a slower machine.
func (w *World) SetCost(id actors.NodeID, cost time.Duration) { w.mustNode(id).cost = cost }

// AddWork makes the current call of a node's actor take d longer. It is meant for code that an actor calls. Messages
// that the node sends afterwards leave that much later.
func (w *World) AddWork(id actors.NodeID, d time.Duration) {
	if w.acting == nil || w.acting.node.id != id {
		panic(fmt.Sprintf("sim: no actor of node %v is running", id))
	}
	w.acting.node.free += d
	w.stats.Busy += d
}

// Crash takes a node down like a power failure. Mailboxes, timers and messages that have not left yet are lost, and the
// disk may lose what was not synced. Crash does nothing to a node that is already down.
func (w *World) Crash(id actors.NodeID) {
	n := w.mustNode(id)
	switch {
	case !n.up:
	case w.acting != nil && w.acting.node == n:
		n.dying = true // the node's code is on the stack, so node.call ends it
	default:
		n.end(w.now)
	}
}

// A plannedCrash is the countdown to a requested crash.
type plannedCrash struct {
	effects     int // how many effects remain before the crash, or 0
	afterAppend int // one more than the value that effects gets at the next append, or 0
}

// CrashAfter crashes a node after the given number of further effects, even in the middle of a Receive or Flush. An
// effect is a message, a timer, the start or stop of an actor, or a disk call. CrashAfter replaces any earlier request.
func (w *World) CrashAfter(id actors.NodeID, effects int) {
	if effects <= 0 {
		w.Crash(id)
		return
	}
	n := w.mustNode(id)
	n.crash = plannedCrash{effects: effects}
}

// CrashAfterAppend crashes a node after its next append to a log and the given number of further effects. The number
// should be so small that the disk has not synced the append yet. CrashAfterAppend replaces any earlier request.
func (w *World) CrashAfterAppend(id actors.NodeID, effects int) {
	n := w.mustNode(id)
	n.crash = plannedCrash{afterAppend: 1 + max(effects, 0)}
}

// crashAfterAppend starts the countdown of a node that is to crash after an append.
func (n *node) crashAfterAppend() {
	if n.crash.afterAppend > 0 {
		n.crash = plannedCrash{effects: n.crash.afterAppend - 1}
		n.dying = n.crash.effects == 0
	}
}

// Restart boots a node that is down; it does nothing to one that is up.
func (w *World) Restart(id actors.NodeID) {
	if n := w.mustNode(id); !n.up {
		w.stats.Restarts++
		n.start()
	}
}

// Pause suspends a node between two calls of its actors, like a long stall of its process. Its clock and its disk keep
// running, and incoming messages wait.
func (w *World) Pause(id actors.NodeID) {
	if n := w.mustNode(id); n.up && !n.paused {
		n.paused = true
		w.stats.Pauses++
		w.recordNode(Paused, n, 0)
	}
}

// Suspend pauses a node together with its clocks, as a hypervisor can. Its wall clock is behind when it resumes.
func (w *World) Suspend(id actors.NodeID) {
	w.Pause(id)
	if n := w.mustNode(id); n.paused {
		n.clock.setStopped(true)
	}
}

// Resume lets a paused node continue.
func (w *World) Resume(id actors.NodeID) {
	if n := w.mustNode(id); n.paused {
		n.paused = false
		n.clock.setStopped(false)
		w.recordNode(Resumed, n, 0)
		n.releaseUnscreened()
		n.wake()
	}
}

// clockStartMax bounds the initial value of a monotonic clock.
const clockStartMax = 1000 * time.Hour

func (n *node) start() {
	w := n.world
	n.up = true
	n.incarnation++
	n.actors = make(map[string]*actor)
	n.random = make(map[string]*Stream)
	n.bulkBytes = make(map[actors.NodeID]uint64)
	n.schedule = w.Stream("schedule", uint64(n.id), n.incarnation)
	n.clock.restart(w.Stream("clock", uint64(n.id), n.incarnation).Between(0, clockStartMax))
	w.recordNode(Restarted, n, n.incarnation)
	if !n.up {
		return // an observer has crashed the node
	}
	n.runProtected("boot", func() {
		n.boot(func(name string, a actors.Actor) actors.Ref {
			return n.spawn(&w.nobody, name, a)
		})
	})
}

// end ends the current incarnation. Messages that were due to leave after the time end are lost.
func (n *node) end(end time.Duration) {
	w := n.world
	for _, a := range n.order {
		a.stop()
	}
	n.release()
	n.releaseUnscreened()
	n.clock.setStopped(false)
	n.up, n.paused, n.dying = false, false, false
	n.ends = append(n.ends, end)
	n.actors, n.order, n.ready, n.current = nil, nil, nil, nil
	n.recent = [recentMax]*actor{}
	n.runLeft, n.stepSeq, n.free, n.crash = 0, 0, 0, plannedCrash{}
	if n.disk != nil {
		n.disk.Crash()
	}
	w.stats.Crashes++
	w.recordNode(Crashed, n, 0)
}

// release frees what the actors of the current incarnation hold.
func (n *node) release() {
	for _, r := range n.releasers {
		r.Release()
	}
	n.releasers = nil
}

// Close calls Release on each [actors.Releaser] whose node is still up. The world must not run afterwards.
func (w *World) Close() {
	for _, n := range w.nodes {
		n.release()
	}
}

// recentMax is the size of the actor cache. Most nodes have fewer actors.
const recentMax = 16

// actor returns the actor with the given name, or nil. The argument hash is the hash of its address.
func (n *node) actor(name string, hash uint64) *actor {
	last := &n.recent[hash%recentMax]
	if a := *last; a != nil && a.hash == hash && a.context.self.Name == name {
		return a
	}
	a := n.actors[name]
	*last = a
	return a
}

// stop ends one actor, if there is one at ref.
func (n *node) stop(ref actors.Ref) {
	a := n.actors[ref.Name]
	if ref.Node != n.id || a == nil {
		return
	}
	n.world.recordActor(Stopped, a)
	a.stop()
	delete(n.actors, ref.Name)
	n.recent = [recentMax]*actor{}
	n.order = slices.DeleteFunc(n.order, func(b *actor) bool { return a == b })
	if n.current == a {
		n.runLeft = 0
	}
}
