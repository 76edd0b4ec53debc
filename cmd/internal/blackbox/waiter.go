package blackbox

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A waiter is a client whose blocking commands another goroutine watches and ends.
type waiter struct {
	*client
	// control is connected to the same node, because client IDs are local to a node. It was connected before id was read, and
	// only identify reconnects it. So the ID never means a client of a restarted node.
	control *client
	id      int64

	// These fields describe the newest blocking command.
	blocked bool
	seen    *waitControl
	behind  []command // the ECHO commands that were sent while it was blocked
}

// A waitControl is what a control connection has seen of a blocking command, and has done to it.
type waitControl struct {
	// parkedAt is zero, or a time by which the node had listed the client as blocked.
	parkedAt time.Duration
	// releasedAt is zero, or a later time by which the node had confirmed CLIENT UNBLOCK or the end of the connection.
	releasedAt time.Duration
	// unblock is the CLIENT UNBLOCK that was sent, if any. It is rejected if it found no blocked client.
	unblock          timing
	unblockWithError bool
}

func (w *workload) newWaiter(o options) *waiter {
	control := w.newClient(options{steady: true})
	o.steady, o.address = true, func() string { return control.connectedTo }
	return &waiter{client: w.newClient(o), control: control}
}

func (w *waiter) close() {
	w.disconnect()
	w.control.disconnect()
}

// identify connects the waiter and its control connection to one node, and reads the waiter's ID.
func (w *waiter) identify() bool {
	if w.rand.IntN(10) == 0 {
		w.control.disconnect()
	}
	if !w.control.connect() {
		return false
	}
	if w.connectedTo != w.control.connectedTo {
		w.disconnect()
	}
	r := w.do(read("CLIENT", "ID"))
	if !r.ok() {
		w.control.disconnect()
	}
	w.id = number(r.Value)
	return r.ok()
}

// block sends a blocking command from a new goroutine of a group. The function done receives the result, and must judge
// it if it is rejected.
func (w *waiter) block(group *sync.WaitGroup, one command, seen *waitControl, done func(result)) {
	w.blocked, w.seen, w.behind = true, seen, nil
	w.goIn(group, func() {
		r := w.exchange(one.mayFail())[0]
		w.blocked = false
		done(r)
		for _, echo := range w.behind {
			v, arrived := w.awaitReply(echo)
			if arrived && string(v.Text) != echo.words[1] && w.judge(echo, v) == Succeeded {
				w.failf(RepliesWellFormed, "%s, which was sent behind %s, returned %s", echo, one, show(v))
			}
		}
	})
}

// flags returns the waiter's flags in CLIENT LIST, which are empty if the node no longer has the connection.
func (w *waiter) flags() (flags string, known bool) {
	r := w.control.exchange(read("CLIENT", "LIST", "ID", w.id))[0]
	_, rest, _ := strings.Cut(string(r.Text), " flags=")
	flags, _, _ = strings.Cut(rest, " ")
	return flags, r.ok()
}

// awaitParked waits until the node lists the waiter as blocked.
func (w *waiter) awaitParked() {
	settled := w.eventually(func() bool {
		flags, known := w.flags()
		if strings.Contains(flags, "b") {
			w.seen.parkedAt = w.now()
		}
		return w.seen.parkedAt > 0 || !known || !w.blocked
	})
	if !settled {
		w.failf(WaitsEnd, "client %s has sent a blocking command, but CLIENT LIST does not show it as blocked", w.name)
	}
}

// sendBehind sends a command that must wait for the blocking command. Some exceed what the node reads meanwhile.
func (w *waiter) sendBehind() {
	const readAheadBytes = 64 << 10
	if !w.blocked || w.seen.parkedAt == 0 || w.conn == nil {
		return
	}
	echo := read("ECHO", fmt.Sprint("behind ", w.id, strings.Repeat(" ", pick(w.rand, []int{0, 0, 0, 0, readAheadBytes}))))
	w.behind = append(w.behind, echo)
	w.transmit(encode([]command{echo}))
}

// release ends a wait in any way.
func (w *waiter) release() {
	if !w.blocked {
		return
	}
	switch choice := w.rand.IntN(4); {
	case choice < 2 && w.seen.unblock.outcome == 0 && w.unblock():
		if w.eventually(func() bool { return !w.blocked }) {
			return
		}
		w.failf(WaitsEnd, "client %s is still blocked after CLIENT UNBLOCK", w.name)
	case choice == 2:
		r := w.control.exchange(write("CLIENT", "KILL", "ID", w.id))[0]
		if r.ok() && w.seen.parkedAt > 0 {
			w.seen.releasedAt = r.ended
			if !w.eventually(func() bool { return !w.blocked }) {
				w.failf(WaitsEnd, "client %s is still connected after CLIENT KILL", w.name)
			}
			w.disconnect()
			return
		}
	}
	w.hangUp()
}

// unblock sends CLIENT UNBLOCK, and reports whether the node found the waiter blocked.
func (w *waiter) unblock() bool {
	reason := pick(w.rand, [][]string{nil, {"TIMEOUT"}, {"ERROR"}, {"ERROR"}})
	r := w.control.exchange(write("CLIENT", "UNBLOCK", w.id, reason))[0]
	found := r.ok() && number(r.Value) == 1
	if r.ok() && w.seen.parkedAt > 0 {
		w.seen.releasedAt = r.ended
	}
	w.seen.unblock, w.seen.unblockWithError = timingOf(r, 0), slices.Contains(reason, "ERROR")
	if r.ok() && !found {
		w.seen.unblock.outcome = Rejected
	}
	return found
}

// hangUp closes the connection, and waits until the node has noticed.
func (w *waiter) hangUp() {
	w.disconnect()
	noticed := w.eventually(func() bool {
		flags, known := w.flags()
		if known && flags == "" && w.seen.parkedAt > 0 && w.seen.releasedAt == 0 {
			w.seen.releasedAt = w.now()
		}
		return !known || flags == ""
	})
	if !noticed {
		w.failf(WaitsEnd, "client %s has closed its connection while it was blocked, but CLIENT LIST still shows it", w.name)
	}
}

// linger sometimes waits for up to a few seconds, so that faults meet blocked clients.
func (c *client) linger() {
	if c.rand.IntN(3) == 0 {
		c.sleepUnless(time.Duration(c.rand.Int64N(int64(3*time.Second))), c.stopped)
	}
}
