package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
)

// A CompleteMachine implements every optional interface that affects requests, which is all of them except
// [Publisher], [Throttling], [Messaging], [Budgeted], [Reclaiming], [MemoryLimited] and [Evicting]. A peer never asks for this
// interface. It exists for compile-time assertions, because a machine or a wrapper that misses one method would silently lose a
// whole feature.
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

// capabilities are the optional interfaces of a state machine.
type capabilities struct {
	// These are never nil. If the machine lacks one, [defaults] takes its place.
	marker     Marker
	publisher  Publisher
	counter    WorkCounter
	limited    Limited
	metered    Metered
	sliced     Sliced
	capped     Capped
	emitting   Emitting
	messaging  Messaging
	locking    Locking
	throttle   Throttling
	budgeted   Budgeted
	reclaiming Reclaiming
	bounded    MemoryLimited

	// These are nil if the machine lacks them, because the peer then has to act differently.
	expiring     Expiring // without it, reads use Read, and the leader proposes no ticks
	rescheduling Rescheduling
	stored       Stored       // without it, commands never wait for disk space
	awaitable    Awaitable    // without it, blocking commands are refused
	sequential   Sequential   // without it, session reads are linearizable reads
	direct       DirectReader // without it, direct reads are declined
	evicting     Evicting     // without it, nothing is evicted
}

func capabilitiesOf(m StateMachine) capabilities {
	c := capabilities{
		marker:     orDefault[Marker](m),
		publisher:  orDefault[Publisher](m),
		counter:    orDefault[WorkCounter](m),
		limited:    orDefault[Limited](m),
		metered:    orDefault[Metered](m),
		sliced:     orDefault[Sliced](m),
		capped:     orDefault[Capped](m),
		emitting:   orDefault[Emitting](m),
		messaging:  orDefault[Messaging](m),
		locking:    orDefault[Locking](m),
		throttle:   orDefault[Throttling](m),
		budgeted:   orDefault[Budgeted](m),
		reclaiming: orDefault[Reclaiming](m),
		bounded:    orDefault[MemoryLimited](m),
	}
	c.expiring, _ = m.(Expiring)
	c.rescheduling, _ = m.(Rescheduling)
	c.stored, _ = m.(Stored)
	c.awaitable, _ = m.(Awaitable)
	c.sequential, _ = m.(Sequential)
	c.direct, _ = m.(DirectReader)
	c.evicting, _ = m.(Evicting)
	return c
}

// orDefault returns m as the interface I, or [defaults] if m does not implement it.
func orDefault[I any](m StateMachine) I {
	if i, ok := m.(I); ok {
		return i
	}
	return any(defaults{}).(I)
}

// defaults implements the optional interfaces for which doing nothing is correct.
type defaults struct{}

// Marker, Publisher, WorkCounter and Limited: there is nothing to report, and there is always room.

func (defaults) Reached() []string       { return nil }
func (defaults) Publish() actors.Message { return nil }
func (defaults) Work() uint64            { return 0 }
func (defaults) RoomAfter() raft.Stamp   { return 0 }

// Metered and Sliced: every request is quick, and takes no memory.

func (defaults) Premature([]byte) bool               { return false }
func (defaults) Effort() time.Duration               { return 0 }
func (defaults) Quick([]byte) bool                   { return true }
func (defaults) MemoryBytes() int                    { return 0 }
func (defaults) WithoutGrowth(command []byte) []byte { return command }
func (defaults) Bug() error                          { return nil }
func (defaults) StartApply(raft.Entry) Job           { return nil }
func (defaults) StartRead([]byte, raft.Stamp) Job    { return nil }

// Capped: commands run without a ceiling, and a command that cannot grow counts as a deletion.

func (defaults) WithCeiling(command []byte, _ int, _ bool) []byte { return command }
func (defaults) WithoutExcess(command []byte, _ int) []byte       { return command }
func (defaults) Deletes([]byte) bool                              { return true }
func (defaults) Excess([]byte) int                                { return 0 }
func (defaults) ReplyBytes() int                                  { return 0 }

// Emitting and Messaging: there are no events.

func (defaults) TakeEvents() any         { return nil }
func (defaults) LastMessage() raft.Stamp { return 0 }
func (defaults) HasMessages([]byte) bool { return false }
func (defaults) RecordChanges(bool)      {}

// Locking: nothing is ever locked.

func (defaults) IsStep([]byte) (step, release bool) { return false, false }
func (defaults) MetLock([]byte) bool                { return false }
func (defaults) Locked() bool                       { return false }

// Throttling: no command is delayed.

func (defaults) Admit([]byte, time.Duration) bool { return true }
func (defaults) Throttles(time.Duration) bool     { return false }

// MemoryLimited: every write fits.

func (defaults) WithMemoryLimit(command []byte, _ int) []byte { return command }

// Budgeted: no request needs much memory.

func (defaults) WithAllowance(command []byte, _, _ int) []byte { return command }
func (defaults) AllowReads(_, _ int)                           {}
func (defaults) NeedsMemory([]byte) bool                       { return false }
func (defaults) UploadOf([]byte) (session uint64, bytes int)   { return 0, 0 }

// Reclaiming: nothing is kept for clients.

func (defaults) ChooseAbandoned(raft.Stamp, func(uint64) bool) []byte { return nil }
