package sim

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Epoch returns the wall clock time at which a world begins, unless [Config.Epoch] sets another.
func Epoch() time.Time { return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC) }

// Epoch returns the wall clock time at which w began.
func (w *World) Epoch() time.Time { return w.config.Epoch }

// A Clock is the pair of clocks of one node: a monotonic clock, which starts at a different value at every start of the
// node, and a wall clock. Both run at the same rate, which may differ from the rate of simulated time.
type Clock struct {
	node    *node
	drift   int64         // parts per million: nanoseconds gained per simulated millisecond
	since   time.Duration // the simulated time at which the rate last changed
	mono    time.Duration // the monotonic reading at that time
	wall    time.Duration // the wall clock at that time, relative to the world's epoch
	stopped bool
}

// Clock returns the clocks of a node.
func (w *World) Clock(id actors.NodeID) *Clock { return &w.mustNode(id).clock }

// Now returns the monotonic reading.
func (c *Clock) Now() time.Duration { return c.mono + c.elapsed() }

// Wall returns the wall-clock time.
func (c *Clock) Wall() time.Time {
	return time.Unix(0, c.node.world.config.Epoch.UnixNano()+int64(c.wall+c.elapsed())).UTC()
}

// Drift returns by how many parts per million the clocks run fast.
func (c *Clock) Drift() int64 { return c.drift }

// SetDrift makes the clocks run fast by ppm parts per million, or slow if ppm is negative. Pending timers are adjusted.
// The drift survives restarts, because it belongs to the hardware.
func (c *Clock) SetDrift(ppm int64) {
	if ppm <= -million {
		panic("sim: a clock cannot run backwards")
	}
	c.rebase()
	c.drift = ppm
	c.node.world.recordNode(Drifted, c.node, uint64(ppm))
	c.node.retime()
}

// ShiftWall makes the wall clock jump by d. The monotonic clock is not affected.
func (c *Clock) ShiftWall(d time.Duration) {
	c.wall += d
	c.node.world.recordNode(WallShifted, c.node, uint64(d))
}

// setStopped stops both clocks and the node's timers, or lets them continue.
func (c *Clock) setStopped(stopped bool) {
	if stopped != c.stopped {
		c.rebase()
		c.stopped = stopped
		c.node.retime()
	}
}

// restart resets the monotonic clock to start.
func (c *Clock) restart(start time.Duration) {
	c.rebase()
	c.mono = start
}

func (c *Clock) rebase() {
	e := c.elapsed()
	c.mono, c.wall, c.since = c.mono+e, c.wall+e, c.node.world.now
}

const million = 1_000_000

// elapsed returns the time that this clock has counted since its rate last changed.
func (c *Clock) elapsed() time.Duration {
	if c.stopped {
		return 0
	}
	d := c.node.world.now - c.since
	if c.drift == 0 {
		return d
	}
	return d + d/million*time.Duration(c.drift) + d%million*time.Duration(c.drift)/million
}

// until returns the simulated time that passes until the monotonic reading is at least mono.
func (c *Clock) until(mono time.Duration) time.Duration {
	d := mono - c.Now()
	if d <= 0 {
		return 0
	}
	if c.stopped {
		return delayMax
	}
	if c.drift == 0 {
		return d
	}
	rate := time.Duration(million + c.drift)
	return d/rate*million + (d%rate*million+rate-1)/rate
}

// A timer is a message that an actor will send itself. It stays in the timer table until the actor receives it, so that
// it can be cancelled until then.
type timer struct {
	id      uint64 // never reused
	actor   *actor
	message actors.Message
	due     time.Duration // on the node's monotonic clock
	seq     uint64        // the sequence number of its queue item; 0 once it has fired
}

// delayMax caps the delay of a timer, far below the point at which times overflow.
const delayMax = 1 << 57 * time.Nanosecond

// after starts a timer and returns its slot and id.
func (a *actor) after(d time.Duration, m actors.Message) (slot uint32, id uint64) {
	n, w := a.node, a.node.world
	due := n.clock.Now() + min(max(d, 0), delayMax)
	w.timerID++
	slot, t := w.timers.take()
	*t = timer{id: w.timerID, actor: a, message: m, due: due}
	t.seq = w.schedule(w.now+n.clock.until(due), timerFires, slot)
	a.timers++
	return slot, w.timerID
}

// cancel forgets a timer that has not been received.
func (a *actor) cancel(slot uint32, id uint64) {
	w := a.node.world
	t := w.timers.at(slot)
	if t.id != id || a.stopped {
		return
	}
	if t.seq != 0 {
		a.timers--
		w.cancelled++
	}
	w.timers.put(slot)
	w.dropCancelled()
}

// fire puts the message of a timer into its actor's mailbox.
func (w *World) fire(it item) {
	t := w.timers.at(it.slot)
	if t.seq != it.seq {
		w.cancelled--
		return
	}
	a := t.actor
	if a.stopped {
		w.cancelled--
		w.timers.put(it.slot)
		return
	}
	a.timers--
	t.seq = 0
	w.stats.Timers++
	w.record(Fired, a.node.id, a.hash, 0)
	id := t.id
	if w.observed(Fired) {
		e := w.event(Fired, a.node.id)
		e.From, e.To, e.Message = a.context.self, a.context.self, t.message
		w.notify(e)
	}
	if e := a.post(&a.address, nil); e != nil {
		e.timer, e.slot = id, it.slot
	}
}

// open takes the message out of e. It returns false if the message belongs to a timer that has been cancelled.
func (w *World) open(e *envelope) (m actors.Message, ok bool) {
	if e.timer == 0 {
		m, e.message = e.message, nil
		return m, true
	}
	t := w.timers.at(e.slot)
	if t.id != e.timer {
		return nil, false
	}
	m = t.message
	w.timers.put(e.slot)
	return m, true
}

// retime reschedules the node's timers after its clock changed its rate.
func (n *node) retime() {
	w := n.world
	for slot := range w.timers.slots {
		t := w.timers.at(uint32(slot))
		if t.seq != 0 && t.actor.node == n && !t.actor.stopped {
			w.cancelled++
			t.seq = w.schedule(w.now+n.clock.until(t.due), timerFires, uint32(slot))
		}
	}
	w.dropCancelled()
}

// minCancelled is how many cancelled items the queue may always hold before they are purged.
const minCancelled = 1024

// dropCancelled removes cancelled timers from the queue once they make up most of it.
func (w *World) dropCancelled() {
	if w.cancelled < minCancelled || w.cancelled < w.queue.len()/2 {
		return
	}
	w.queue.keep(func(it item) bool {
		if it.kind != timerFires {
			return true
		}
		t := w.timers.at(it.slot)
		if t.seq == it.seq && t.actor.stopped {
			w.timers.put(it.slot)
			return false
		}
		return t.seq == it.seq
	})
	w.cancelled = 0
}
