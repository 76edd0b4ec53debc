package message

import (
	"fmt"
	"math"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Wait is the part of a [Request] that concerns a waiter. A waiter is a blocked caller, which is queued at the leader
// until one of its keys has an element. The leader reports the waiter's state, [Parked] or [Ready], in a [Response]
// whose ID is the waiter's number. It does so on request and when the waiter's turn comes. Any of these messages may be
// lost or duplicated, since only commands take elements.
type Wait struct {
	Step WaitStep
	// Waiter is the client's number for the waiter.
	Waiter uint64
	// Keys are the keys to wait for. The wait ends when one of them holds an element of Type, which the state machine
	// defines. With the type zero, the wait ends when the key is absent.
	Keys []string
	Type uint8
	// Conditions, if not empty, has one string for each key. The state machine uses it to decide which elements satisfy
	// the waiter.
	Conditions []string
	// Place is the queue position that this leader or an earlier leader has assigned to the waiter, or zero.
	Place uint64
	// Rank orders waiters that arrived together and so share a place. The lowest rank comes first.
	Rank uint64
	// Waiters is the number of the client's waiters in this group. Only Renew uses it.
	Waiters int
}

// A WaitStep says what a [Wait] asks for.
type WaitStep uint8

const (
	// Join queues the waiter, unless it is already queued.
	Join WaitStep = iota + 1
	// Take carries the command of a waiter that has received Ready.
	Take
	// Try acts as Join, followed by Take if the waiter's turn comes immediately. Otherwise the response is Parked.
	Try
	// Leave removes the waiter from its queues. It gets no response.
	Leave
	// Renew reports that the client is alive. The response is Parked, with the client's registration.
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

// MovedKey is the type that a state machine reports for a key that belongs to another group. All waiters of that key get
// a turn, so that their commands find out. MaxWaitType is the highest [Wait.Type] for which that works.
const MovedKey, MaxWaitType = 254, 15

// PlaceTermShift is the bit position of a leader's term in the places that it assigns.
const PlaceTermShift = 40

// CarriedPlace returns the place for a waiter that follows its key to another group. Carried places keep their order, and
// come before the places that any leader assigns.
func CarriedPlace(place uint64) uint64 {
	const termBits = 12
	term, number := place>>PlaceTermShift, place&(1<<(PlaceTermShift-termBits)-1)
	if term == 0 {
		return place
	}
	return min(term, 1<<termBits-1)<<(PlaceTermShift-termBits) | number
}

// MaxWaitKeys is how many keys one waiter has at most.
const MaxWaitKeys = 1024

// WaiterBytes returns the size that a waiter with these keys counts toward the memory limits of clients and leaders.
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

// read decodes the current field of a request.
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
