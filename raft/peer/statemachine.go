package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A StateMachine is what the group replicates. It is deterministic: its state
// depends on nothing but the entries it applied.
type StateMachine interface {
	// Apply is handed every committed entry once, in order. Entries that are not of
	// kind raft.Command change nothing, and the result for them is dropped. The
	// machine may keep e.Data, and gives the result away.
	Apply(e raft.Entry) (result []byte)
	// Read answers a query from the present state, which is that of the stamp at.
	Read(query []byte, at raft.Stamp) (result []byte)
	// Summary describes the present state.
	Summary() message.Summary
	// Capture begins to write the present state down while the machine goes on. The
	// capture before has been closed.
	Capture() Capture
	// Restore begins to build a machine like this one from the pieces of a capture.
	// This one is not touched.
	Restore() Restorer
}

// A Marker is a [StateMachine] that counts its rare branches as marks: see [actors.Mark].
type Marker interface {
	// Reached returns the names of the marks that were reached since the last call.
	Reached() []string
}

// A Publisher is a [StateMachine] whose state matters to the owner of its peer.
type Publisher interface {
	// Publish returns a message for the owner, or nil if nothing has changed since the last call.
	Publish() actors.Message
}

// A WorkCounter is a [StateMachine] whose entries may hold many operations each. They count
// towards the next snapshot.
type WorkCounter interface {
	// Work returns how many operations were applied since the machine was made or restored.
	Work() uint64
}

// A Limited [StateMachine] has room for so many items that expire by their stamps, and may be
// full of them.
type Limited interface {
	// RoomAfter returns a stamp above which the next entry makes room, or zero if there
	// is room.
	RoomAfter() raft.Stamp
}

// An Expiring [StateMachine] holds items that end at a time of day. They end by the entries that tell such a
// time, so its leader appends an empty command when one is needed.
type Expiring interface {
	// WithTime is [raft.Input.WithTime]. It does not depend on the state.
	WithTime(command []byte, stamp, now raft.Stamp) []byte
	// ReadAt takes the place of Read. It reports false if the query has to wait for an entry of the
	// time now or later.
	ReadAt(query []byte, now raft.Stamp) (result []byte, ok bool)
	// Due returns from which time on an entry would end an item, or zero.
	Due() raft.Stamp
}

// A Metered [StateMachine] has requests that take much more time or memory than their length shows.
type Metered interface {
	// Premature reports whether a request has to wait until the machine was upgraded by its log.
	Premature(request []byte) bool
	// Effort returns about how long all such commands and queries have taken. It is counted, not measured.
	Effort() time.Duration
	// Quick reports whether a query is none of them, so that it may overtake them.
	Quick(query []byte) bool
	// MemoryBytes returns about how much memory the state takes.
	MemoryBytes() int
	// WithoutGrowth returns what to propose in the place of a command while memory is full.
	WithoutGrowth(command []byte) []byte
	// Bug describes a request that has failed since the last call, for a mistake in the machine; or is nil.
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
	// ReadDirect is [Expiring.ReadAt] for a query that takes its result itself. It also reports false if the query
	// would take long.
	ReadDirect(query any, now raft.Stamp) bool
}

// A Job is work of a state machine that takes several turns. It is run to its end or cancelled.
type Job interface {
	// Run continues for about that [Metered.Effort], and reports whether the job has ended.
	Run(effort time.Duration) (done bool)
	// Result returns what Apply or ReadAt would have returned.
	Result() (result []byte, ok bool)
	// Cancel ends the job early. After that of an entry, the state machine is not used any more.
	Cancel()
}

// An Awaitable [StateMachine] has keys with elements that clients wait for: see [message.Wait].
type Awaitable interface {
	// Peek returns the type of what a key holds, zero for nothing, and how many elements that has.
	Peek(key string) (kind uint8, elements int)
	// Observe has Apply call f with each key that may have got elements. Nil ends that.
	Observe(f func(key string))
	// Served reports whether the result of the command of a waiter ends its waiting.
	Served(result []byte) bool
}

// A Conditional [Awaitable] also serves waiters with [message.Wait.Conditions].
type Conditional interface {
	// Available returns how many of the waiters with a condition should send their commands, up to limit. A greater
	// number means all of them, in any order. Observe must report each key for which that number may have grown.
	Available(key, condition string, limit int) int
}

// A Capture is the state of a machine at one moment, as bytes in pieces. Each call
// does little work, so that nothing else waits long.
type Capture interface {
	// Next returns the next piece, of about limit bytes and to be kept by the caller,
	// and whether more follow.
	Next(limit int) (piece []byte, more bool)
	// Close ends the capture, at its end or before.
	Close()
}

// A Restorer takes the pieces of a capture.
type Restorer interface {
	// Add takes the next piece, which it may keep.
	Add(piece []byte) error
	// Machine returns the machine whose state the pieces are, after the last of them,
	// or says what is wrong with them.
	Machine() (StateMachine, error)
}
