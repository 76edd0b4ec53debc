package driver

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// WaitsEnd requires that a blocking command ends when an element arrives, at its timeout, at CLIENT UNBLOCK or when its connection
// closes, and only then.
const WaitsEnd = "waits-end"

// A Waiter is a client that sends blocking commands. Another goroutine observes and ends them through a second
// connection.
type Waiter struct {
	*Client
	// Control is connected to the same node, because client IDs are local to a node. It connects before ID is read, and
	// only Identify reconnects it. ID therefore never refers to another client of a restarted node.
	Control *Client
	ID      int64

	// These fields describe the newest blocking command.
	Blocked bool
	Seen    *WaitControl
	behind  []Command // the ECHO commands that were sent while it was blocked
}

// A WaitControl records what the control connection observed about a blocking command, and how it ended the wait.
type WaitControl struct {
	// ParkedAt is zero, or a time by which the node had listed the client as blocked.
	ParkedAt time.Duration
	// ReleasedAt is zero, or a later time by which the node had confirmed CLIENT UNBLOCK or the end of the connection.
	ReleasedAt time.Duration
	// Unblock is the CLIENT UNBLOCK that was sent, if any. Its outcome is [Rejected] if it found no blocked client.
	Unblock          Timing
	UnblockWithError bool
}

// NewWaiter returns a waiter that is not connected yet. Call Identify before each blocking command.
func (w *Workload) NewWaiter(o Options) *Waiter {
	control := w.NewClient(Options{Steady: true})
	o.Steady, o.Address = true, func() string { return control.ConnectedTo }
	return &Waiter{Client: w.NewClient(o), Control: control}
}

// Close closes both connections.
func (w *Waiter) Close() {
	w.Disconnect()
	w.Control.Disconnect()
}

// Identify connects the waiter and its control connection to one node, and reads the waiter's ID.
func (w *Waiter) Identify() bool {
	if w.Rand.IntN(10) == 0 {
		w.Control.Disconnect()
	}
	if !w.Control.Connect() {
		return false
	}
	if w.ConnectedTo != w.Control.ConnectedTo {
		w.Disconnect()
	}
	r := w.Do(Read("CLIENT", "ID"))
	if !r.OK() {
		w.Control.Disconnect()
	}
	w.ID = Number(r.Value)
	return r.OK()
}

// Block sends a blocking command from a new goroutine of a group. The function done receives the result, and must check
// the error if the command was rejected.
func (w *Waiter) Block(group *sync.WaitGroup, one Command, seen *WaitControl, done func(Result)) {
	w.Blocked, w.Seen, w.behind = true, seen, nil
	w.GoIn(group, func() {
		r := w.Exchange(one.MayFail())[0]
		w.Blocked = false
		done(r)
		for _, echo := range w.behind {
			v, arrived := w.AwaitReply(echo)
			if arrived && string(v.Text) != echo.Words[1] && w.Judge(echo, v) == Succeeded {
				w.Failf(RepliesWellFormed, "%s, which was sent behind %s, returned %s", echo, one, Show(v))
			}
		}
	})
}

// flags returns the waiter's flags in CLIENT LIST, which are empty if the node no longer has the connection.
func (w *Waiter) flags() (flags string, known bool) {
	r := w.Control.Exchange(Read("CLIENT", "LIST", "ID", w.ID))[0]
	_, rest, _ := strings.Cut(string(r.Text), " flags=")
	flags, _, _ = strings.Cut(rest, " ")
	return flags, r.OK()
}

// AwaitParked waits until the node lists the waiter as blocked.
func (w *Waiter) AwaitParked() {
	settled := w.Eventually(func() bool {
		flags, known := w.flags()
		if strings.Contains(flags, "b") {
			w.Seen.ParkedAt = w.Now()
		}
		return w.Seen.ParkedAt > 0 || !known || !w.Blocked
	})
	if !settled {
		w.Failf(WaitsEnd, "client %s has sent a blocking command, but CLIENT LIST does not show it as blocked", w.Name)
	}
}

// SendBehind pipelines an ECHO behind the blocking command. Some of these commands are longer than the node's
// read-ahead buffer.
func (w *Waiter) SendBehind() {
	const readAheadBytes = 64 << 10
	if !w.Blocked || w.Seen.ParkedAt == 0 || w.Conn == nil {
		return
	}
	echo := Read("ECHO", fmt.Sprint("behind ", w.ID, strings.Repeat(" ", Pick(w.Rand, []int{0, 0, 0, 0, readAheadBytes}))))
	w.behind = append(w.behind, echo)
	w.Transmit(Encode([]Command{echo}))
}

// Release ends a wait with CLIENT UNBLOCK, with CLIENT KILL or by closing the connection, chosen at random.
func (w *Waiter) Release() {
	if !w.Blocked {
		return
	}
	switch choice := w.Rand.IntN(4); {
	case choice < 2 && w.Seen.Unblock.Outcome == 0 && w.Unblock():
		if w.Eventually(func() bool { return !w.Blocked }) {
			return
		}
		w.Failf(WaitsEnd, "client %s is still blocked after CLIENT UNBLOCK", w.Name)
	case choice == 2:
		r := w.Control.Exchange(Write("CLIENT", "KILL", "ID", w.ID))[0]
		if r.OK() && w.Seen.ParkedAt > 0 {
			w.Seen.ReleasedAt = r.Ended
			if !w.Eventually(func() bool { return !w.Blocked }) {
				w.Failf(WaitsEnd, "client %s is still connected after CLIENT KILL", w.Name)
			}
			w.Disconnect()
			return
		}
	}
	w.HangUp()
}

// Unblock sends CLIENT UNBLOCK, and reports whether the node found the waiter blocked.
func (w *Waiter) Unblock() bool {
	reason := Pick(w.Rand, [][]string{nil, {"TIMEOUT"}, {"ERROR"}, {"ERROR"}})
	r := w.Control.Exchange(Write("CLIENT", "UNBLOCK", w.ID, reason))[0]
	found := r.OK() && Number(r.Value) == 1
	if r.OK() && w.Seen.ParkedAt > 0 {
		w.Seen.ReleasedAt = r.Ended
	}
	w.Seen.Unblock, w.Seen.UnblockWithError = TimingOf(r, 0), slices.Contains(reason, "ERROR")
	if r.OK() && !found {
		w.Seen.Unblock.Outcome = Rejected
	}
	return found
}

// HangUp closes the connection, and waits until the node has noticed.
func (w *Waiter) HangUp() {
	w.Disconnect()
	noticed := w.Eventually(func() bool {
		flags, known := w.flags()
		if known && flags == "" && w.Seen.ParkedAt > 0 && w.Seen.ReleasedAt == 0 {
			w.Seen.ReleasedAt = w.Now()
		}
		return !known || flags == ""
	})
	if !noticed {
		w.Failf(WaitsEnd, "client %s has closed its connection while it was blocked, but CLIENT LIST still shows it", w.Name)
	}
}
