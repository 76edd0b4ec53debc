package message

import (
	"fmt"
	"math"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Wait makes a [Request] one about a waiter: a caller that stands in line at the leader until one of
// its keys has an element. The leader tells how a waiter is by a [Response] under the number of the
// waiter, [Parked] or [Ready], whenever it is asked or the turn comes. Any of these messages may be lost or
// repeated, since only commands take elements.
type Wait struct {
	Step WaitStep
	// Waiter is the number that the client has given it.
	Waiter uint64
	// Keys are waited for until they hold elements of Type, which is up to the state machine.
	Keys []string
	Type uint8
	// Conditions, unless empty, has a text for each key by which the state machine knows which elements count.
	Conditions []string
	// Place is what this leader or an earlier one has told the waiter, or zero.
	Place uint64
	// Rank orders waiters that came at one moment, and so share a place: the lowest first.
	Rank uint64
	// Waiters is how many the client has in this group, for Renew.
	Waiters int
}

// A WaitStep says what a [Wait] asks for.
type WaitStep uint8

const (
	// Join puts the waiter in line, unless it is there.
	Join WaitStep = iota + 1
	// Take brings the command of a waiter that was told Ready.
	Take
	// Try is Join, and Take if the turn comes at once. Otherwise the request is answered Parked.
	Try
	// Leave takes the waiter out of line. It is not answered.
	Leave
	// Renew says that the client lives. It is answered Parked, with its registration.
	Renew
)

// String names the step.
func (s WaitStep) String() string {
	if s < Join || s > Renew {
		return fmt.Sprintf("WaitStep(%d)", uint8(s))
	}
	return [...]string{Join: "Join", Take: "Take", Try: "Try", Leave: "Leave", Renew: "Renew"}[s]
}

// AllKeys is what a state machine reports in place of a key when any key may have changed. If a real key has this
// name, that only causes needless work.
const AllKeys = "\xff\xfeall keys"

// MaxWaitKeys is how many keys one waiter has at most.
const MaxWaitKeys = 1024

// WaiterBytes is what a waiter counts towards the limits of clients and leaders.
func WaiterBytes(keys []string) int {
	const waiterOverhead, keyOverhead = 256, 32
	bytes := waiterOverhead
	for _, key := range keys {
		bytes += keyOverhead + len(key)
	}
	return bytes
}

// appendTo appends the fields that w adds to its request, none if it is nil.
func (w *Wait) appendTo(b []byte) []byte {
	if w == nil {
		return b
	}
	b = field.AppendNumber(b, 8, uint64(w.Step))
	b = field.AppendNumber(b, 9, w.Waiter)
	for _, key := range w.Keys {
		b = field.AppendElement(b, 10, []byte(key))
	}
	b = field.AppendNumber(b, 11, uint64(w.Type))
	b = field.AppendNumber(b, 12, w.Place)
	b = field.AppendNumber(b, 13, uint64(w.Waiters))
	b = field.AppendNumber(b, 14, w.Rank)
	for _, condition := range w.Conditions {
		b = field.AppendElement(b, 40, []byte(condition))
	}
	return b
}

// read takes the current field of a request.
func (w *Wait) read(d *field.Reader) {
	switch d.Number {
	case 8:
		w.Step = WaitStep(d.Byte())
	case 9:
		w.Waiter = d.Uint()
	case 10:
		d.Check(len(w.Keys) < MaxWaitKeys)
		w.Keys = append(w.Keys, string(d.Bytes()))
	case 11:
		w.Type = d.Byte()
	case 12:
		w.Place = d.Uint()
	case 13:
		w.Waiters = d.Int(math.MaxInt32)
	case 14:
		w.Rank = d.Uint()
	case 40:
		d.Check(len(w.Conditions) < MaxWaitKeys)
		w.Conditions = append(w.Conditions, string(d.Bytes()))
	}
}
