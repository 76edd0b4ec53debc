package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A StateMachine is what the group replicates. It is deterministic: its state depends only on the entries that it has
// applied.
type StateMachine interface {
	// Apply is called once for every committed entry, in order. Entries that are not of kind raft.Command change
	// nothing, and their result is dropped. The machine may keep e.Data. The caller owns the result.
	Apply(e raft.Entry) (result []byte)
	// Read answers a query from the current state, whose stamp is at.
	Read(query []byte, at raft.Stamp) (result []byte)
	// Summary describes the current state.
	Summary() message.Summary
	// Capture begins a snapshot of the current state. The machine keeps applying entries meanwhile. The previous
	// capture has been closed.
	Capture() Capture
	// Restore begins to build a new machine of the same kind from the pieces of a capture. It does not change the
	// receiver.
	Restore() Restorer
}

// A Marker is a [StateMachine] that counts its rare branches as marks: see [actors.Mark].
type Marker interface {
	// Reached returns the names of the marks that were reached since the last call.
	Reached() []string
}

// An Annotating machine is a [StateMachine] that adds [message.LogPage.Notes] to the pages of its log.
type Annotating interface {
	// Notes describes what the applied entries with stamps from first to last have done.
	Notes(first, last raft.Stamp) []byte
}

// A Reporting machine is a [StateMachine] that adds a [message.Status.Report] to the status of a leader.
type Reporting interface {
	// Report may be called while a job is suspended. It must not change what the machine computes.
	Report(query string, now time.Duration) string
}

// A Publisher is a [StateMachine] that reports its state to the owner of its peer.
type Publisher interface {
	// Publish returns a message for the owner, or nil if nothing has changed since the last call.
	Publish() actors.Message
}

// A WorkCounter is a [StateMachine] whose entries may each hold many operations. The operations count towards the next
// snapshot.
type WorkCounter interface {
	// Work returns how many operations were applied since the machine was created or restored.
	Work() uint64
}

// A CallCounter is a [StateMachine] that counts the reads and writes of clients, for [message.Status.Calls].
type CallCounter interface {
	// Calls returns their number since the machine was created or restored. It may be called while a job is suspended.
	Calls() uint64
}

// A Limited [StateMachine] holds a bounded number of items that expire as the stamps of entries grow.
type Limited interface {
	// RoomAfter returns zero if there is capacity for another item. Otherwise it returns a stamp, and an entry above that
	// stamp frees capacity.
	RoomAfter() raft.Stamp
}

// An Expiring [StateMachine] holds items that expire by the wall clock. Only an entry that carries the time deletes
// them, so the leader appends an empty command when one is needed.
type Expiring interface {
	// WithTime is [raft.Input.WithTime]. It does not depend on the state.
	WithTime(command []byte, stamp, now raft.Stamp) []byte
	// ReadAt replaces Read. It reports false if the query has to wait for an entry whose time is now or later.
	ReadAt(query []byte, now raft.Stamp) (result []byte, ok bool)
	// Due returns the earliest time at which an entry would delete an item, or zero.
	Due() raft.Stamp
}

// A Rescheduling machine is an [Expiring] machine with timers that must not wait longer because the wall clock was set back.
type Rescheduling interface {
	// NeedsRescheduling reports whether an entry with that time would bring such a timer forward.
	NeedsRescheduling(now raft.Stamp) bool
}

// A Metered [StateMachine] has expensive requests, which take much more time or memory than their length suggests.
type Metered interface {
	// Premature reports whether a request has to wait until the log has raised the machine's feature level.
	Premature(request []byte) bool
	// Effort estimates the total time that commands and queries have taken. It counts work and does not read a clock.
	Effort() time.Duration
	// Quick reports whether a query is cheap, so that it may overtake expensive queries.
	Quick(query []byte) bool
	// MemoryBytes estimates the memory that the state uses.
	MemoryBytes() int
	// WithoutGrowth returns what to propose instead of a command while memory is full.
	WithoutGrowth(command []byte) []byte
	// Bug describes a request that has failed since the last call because of a bug in the machine, or returns nil.
	Bug() error
}

// A Sliced [StateMachine] runs long entries and queries as jobs. It is also [Expiring] and [Metered].
type Sliced interface {
	// StartApply returns the job that applies an entry, or nil if the entry is for Apply.
	StartApply(e raft.Entry) Job
	// StartRead returns the job that answers a query, or nil if the query is for ReadAt. No entry is applied
	// until the job has ended.
	StartRead(query []byte, now raft.Stamp) Job
}

// A Sequential [StateMachine] supports session reads: see [message.Request.Reached].
type Sequential interface {
	// ServesSessions reports whether the log has enabled session reads. It implies [raft.Input.Closing].
	ServesSessions() bool
	// Observed returns the stamp of the newest entry that the result of the last query may depend on.
	Observed() raft.Stamp
}

// A DirectReader is a [StateMachine] that answers the query of a [message.DirectRead]. It is also [Expiring].
type DirectReader interface {
	// ReadDirect is [Expiring.ReadAt] for a query that stores its own result. It also reports false if the query would
	// take long.
	ReadDirect(query any, now raft.Stamp) bool
}

// A Job is a state machine's work that takes several turns. It is either run to its end or cancelled.
type Job interface {
	// Run continues the job for about the given [Metered.Effort], and reports whether the job has ended.
	Run(effort time.Duration) (done bool)
	// Result returns what Apply or ReadAt would have returned.
	Result() (result []byte, ok bool)
	// Cancel ends the job early. If the job was applying an entry, the state machine is not used again.
	Cancel()
}

// An Awaitable [StateMachine] has keys with elements that clients wait for: see [message.Wait].
type Awaitable interface {
	// Peek returns the type of a key's value, or zero if there is none, and its number of elements.
	Peek(key string) (kind uint8, elements int)
	// Observe makes Apply call f with each key that may have gained elements or was removed. A nil f ends these calls.
	Observe(f func(key string))
	// Served reports whether the result of a waiter's command ends its wait.
	Served(result []byte) bool
}

// A Conditional [Awaitable] also serves waiters with [message.Wait.Conditions].
type Conditional interface {
	// Available returns how many of the waiters with a condition should send their commands, up to limit. A greater
	// number means all of them, in any order. Observe must report each key for which that number may have grown.
	Available(key, condition string, limit int) int
}

// A KeyLocking [Awaitable] has keys whose content is not known while they are locked.
type KeyLocking interface {
	// IsLocked reports whether a change of the key may be committed, but is not applied yet.
	IsLocked(key string) bool
}

// A Capture yields the state of a machine at one moment, as a sequence of pieces. Each call does little work, so that
// nothing else waits long.
type Capture interface {
	// Next returns the next piece, of about limit bytes, and whether more follow. The caller owns the piece.
	Next(limit int) (piece []byte, more bool)
	// Close ends the capture, whether or not it is complete.
	Close()
}

// A Restorer builds a state machine from the pieces of a capture.
type Restorer interface {
	// Add adds the next piece. The restorer may keep it.
	Add(piece []byte) error
	// Machine is called after the last piece. It returns the restored machine, or an error if the pieces are invalid.
	Machine() (StateMachine, error)
}
