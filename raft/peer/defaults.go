package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// Defaults implements the parts of a [Store] for which doing nothing is correct. A state machine may embed it, and override
// what it supports. It lacks only [StateMachine], [Expiring], [Stored], [Awaitable], [Sequential] and [DirectReader]. Every
// method that is added to Store gets a default here.
type Defaults struct{}

func (Defaults) extensible() {}

// Marker, Publisher, WorkCounter, CallCounter and Limited: there is nothing to report, and the number of items has no limit.

func (Defaults) Reached() []string       { return nil }
func (Defaults) Publish() actors.Message { return nil }
func (Defaults) Work() uint64            { return 0 }
func (Defaults) Calls() uint64           { return 0 }
func (Defaults) RoomAfter() raft.Stamp   { return 0 }

// Metered and Sliced: every request is quick, and takes no memory.

func (Defaults) Premature([]byte) bool               { return false }
func (Defaults) Effort() time.Duration               { return 0 }
func (Defaults) Quick([]byte) bool                   { return true }
func (Defaults) MemoryBytes() int                    { return 0 }
func (Defaults) WithoutGrowth(command []byte) []byte { return command }
func (Defaults) Bug() error                          { return nil }
func (Defaults) StartApply(raft.Entry) Job           { return nil }
func (Defaults) StartRead([]byte, raft.Stamp) Job    { return nil }

// Capped: commands run without a ceiling, and a command that cannot grow counts as a deletion.

func (Defaults) WithCeiling(command []byte, _ int, _ bool) []byte { return command }
func (Defaults) WithoutExcess(command []byte, _ int) []byte       { return command }
func (Defaults) Deletes([]byte) bool                              { return true }
func (Defaults) Excess([]byte) int                                { return 0 }
func (Defaults) ReplyBytes() int                                  { return 0 }

// Emitting, Messaging and Ordering: there are no events.

func (Defaults) TakeEvents() any         { return nil }
func (Defaults) LastMessage() raft.Stamp { return 0 }
func (Defaults) LastOrdered() raft.Stamp { return 0 }
func (Defaults) HasMessages([]byte) bool { return false }
func (Defaults) RecordChanges(bool)      {}

// Locking: nothing is ever locked.

func (Defaults) IsStep([]byte) (step, release bool) { return false, false }
func (Defaults) MetLock([]byte) bool                { return false }
func (Defaults) Locked() bool                       { return false }

// Throttling: no command is delayed.

func (Defaults) Admit([]byte, time.Duration) bool { return true }
func (Defaults) Throttles(time.Duration) bool     { return false }

// MemoryLimited: every write fits.

func (Defaults) WithMemoryLimit(command []byte, _ int) []byte { return command }

// Budgeted: no request needs much memory.

func (Defaults) WithAllowance(command []byte, _, _ int) []byte { return command }
func (Defaults) AllowReads(_, _ int)                           {}
func (Defaults) NeedsMemory([]byte) bool                       { return false }
func (Defaults) UploadOf([]byte) (session uint64, bytes int)   { return 0, 0 }

// UserAware: there are no users.

func (Defaults) IsByUser([]byte) bool { return false }

// Reclaiming: nothing is kept for clients.

func (Defaults) ChooseAbandoned(raft.Stamp, func(uint64) bool) []byte { return nil }

// Annotating and Reporting: there is nothing to add.

func (Defaults) Notes(_, _ raft.Stamp) []byte        { return nil }
func (Defaults) Report(string, time.Duration) string { return "" }

// Rescheduling, Conditional and KeyLocking: there are no timers, conditions or locked keys.

func (Defaults) NeedsRescheduling(raft.Stamp) bool { return false }
func (Defaults) Available(_, _ string, _ int) int  { return 0 }
func (Defaults) IsLocked(string) bool              { return false }

// Evicting: nothing is ever evicted.

func (Defaults) Evictable() (bytes int, rules uint64, complete bool) { return 0, 0, true }
func (Defaults) ChooseVictims(int) []byte                            { return nil }
func (Defaults) TakeReads() []byte                                   { return nil }
func (Defaults) AddReads([]byte)                                     {}
func (Defaults) AddsData([]byte) bool                                { return false }

// Mirrored: no prefix is followed.

func (Defaults) ExpectedPageBytes([]byte) int       { return 0 }
func (Defaults) QuietPrefix() (prefix, user uint64) { return 0, 0 }
func (Defaults) TakeChangedPrefixes() []uint64      { return nil }
func (Defaults) LimitMirrors(int)                   {}
func (Defaults) SweepMirrors()                      {}
func (Defaults) DropMirrors()                       {}
func (Defaults) Mirrors() message.Mirrors           { return message.Mirrors{} }

// Comparing: no comparison ever begins.

func (Defaults) CompareCommand() []byte       { return nil }
func (Defaults) BeginsComparison([]byte) bool { return false }
func (Defaults) CaptureComparable() Capture   { return nil }
func (Defaults) UsesData(request []byte) bool { return len(request) > 0 }
