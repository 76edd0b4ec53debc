package peer

import (
	"reflect"

	"github.com/understudy-kv/understudy/raft/internal/waitlist"
)

// A Store is a [StateMachine] with everything that a peer can use. The peer calls its machine only through this interface,
// and a wrapper that embeds it hides nothing.
//
// Later releases may add methods. An implementation outside this module must therefore embed [Defaults] or another Store.
type Store interface {
	StateMachine
	Marker
	Annotating
	Reporting
	Publisher
	WorkCounter
	Limited
	Expiring
	Rescheduling
	Metered
	Sliced
	Stored
	Capped
	Awaitable
	Conditional
	Sequential
	DirectReader
	Emitting
	Messaging
	Ordering
	Locking
	KeyLocking
	Throttling
	Budgeted
	Reclaiming
	UserAware
	MemoryLimited
	Evicting
	Comparing
	CallCounter
	Mirrored
	Extensible
}

// Extensible is implemented by [Defaults]. Its unexported method makes a new method of [Store] a compatible change.
type Extensible interface{ extensible() }

// A CompleteMachine has some of the methods of a [Store].
//
// Deprecated: Use [Store], which has all of them.
type CompleteMachine interface {
	StateMachine
	Marker
	WorkCounter
	Limited
	Expiring
	Metered
	Sliced
	Stored
	Capped
	Awaitable
	Conditional
	Sequential
	DirectReader
	Emitting
	Locking
	waitlist.Locking
}

// A completedMachine makes a [Store] of a machine that has only some of the interfaces. Each field holds the machine or
// [Defaults]. It is nil if neither implements it, and [features] then keeps the peer from calling it.
type completedMachine struct {
	StateMachine
	Marker
	Annotating
	Reporting
	Publisher
	WorkCounter
	Limited
	Expiring
	Rescheduling
	Metered
	Sliced
	Stored
	Capped
	Awaitable
	Conditional
	Sequential
	DirectReader
	Emitting
	Messaging
	Ordering
	Locking
	KeyLocking
	Throttling
	Budgeted
	Reclaiming
	UserAware
	MemoryLimited
	Evicting
	Comparing
	CallCounter
	Mirrored
	Extensible
}

// asStore returns m with defaults for the interfaces that it lacks.
func asStore(m StateMachine) Store {
	if store, is := m.(Store); is {
		return store
	}
	completed := new(completedMachine)
	fields := reflect.ValueOf(completed).Elem()
	for i := range fields.NumField() {
		for _, source := range []any{m, Defaults{}} {
			if field := fields.Field(i); reflect.TypeOf(source).Implements(field.Type()) {
				field.Set(reflect.ValueOf(source))
				break
			}
		}
	}
	return completed
}

// features records which of the interfaces without a default a machine has. The peer acts differently without each of them.
type features struct {
	expiring   bool // without it, reads use Read, and the leader proposes no ticks
	stored     bool // without it, commands never wait for disk space
	awaitable  bool // without it, blocking commands are refused
	sequential bool // without it, session reads are linearizable reads
	direct     bool // without it, direct reads are declined
}

func featuresOf(m StateMachine) (f features) {
	_, f.expiring = m.(Expiring)
	_, f.stored = m.(Stored)
	_, f.awaitable = m.(Awaitable)
	_, f.sequential = m.(Sequential)
	_, f.direct = m.(DirectReader)
	return f
}
