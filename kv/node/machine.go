package node

import (
	"iter"
	"math"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/waitable"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A machine adapts a [store.Store] to a Raft group's state machine interface.
type machine struct {
	peer.Extensible
	store *store.Store
	told  uint64 // the store's count of repeated commands at the last call of Reached
}

// The machine does not embed [peer.Defaults], so the compiler reports any method that it lacks.
var _ peer.Store = (*machine)(nil)

// NewMachine returns the empty state machine of a partition. Its sessions expire after ttl, which
// must be the same for all nodes and clients of a cluster; see [store.NewWithTTL]. Production uses
// [store.SessionTTL].
func NewMachine(ttl time.Duration) peer.StateMachine {
	return &machine{store: store.NewWithTTL(uint64(ttl))}
}

// SetScale calls [store.Store.SetScale] for a machine from [NewMachine].
func SetScale(m peer.StateMachine, p scale.Percent) { m.(*machine).store.SetScale(p) }

// ResetTerm calls [store.Store.ResetTerm] for a machine from [NewMachine].
func ResetTerm(m peer.StateMachine) { m.(*machine).store.ResetTerm() }

// StoreOf returns the store of a machine that [NewMachine] has made.
func StoreOf(m peer.StateMachine) *store.Store { return m.(*machine).store }

// Items is [store.Store.Items], for the checks of the simulator.
func (m *machine) Items() iter.Seq[*store.Item] { return m.store.Items() }

// Apply ignores entries that Raft appends for itself.
func (m *machine) Apply(e raft.Entry) []byte {
	if e.Kind != raft.Command {
		return nil
	}
	return m.store.Apply(uint64(e.Stamp), e.Data)
}

// RoomAfter implements [peer.Limited].
func (m *machine) RoomAfter() raft.Stamp { return raft.Stamp(m.store.RoomAfter()) }

// Reached implements [peer.Marker].
func (m *machine) Reached() []string {
	if m.told == m.store.Duplicates() {
		return nil
	}
	m.told = m.store.Duplicates()
	return []string{markRepeated}
}

// Publish implements [peer.Publisher]. A store has nothing to publish.
func (m *machine) Publish() actors.Message { return nil }

// Work implements [peer.WorkCounter].
func (m *machine) Work() uint64 { return m.store.Work() }

// Calls implements [peer.CallCounter].
func (m *machine) Calls() uint64 { return m.store.Calls() }

// Read answers a query. It ignores the stamp, because the store expires sessions by the stamps of the entries that it
// has applied.
func (m *machine) Read(query []byte, _ raft.Stamp) []byte { return m.store.Read(query) }

// WithTime implements [peer.Expiring].
func (m *machine) WithTime(command []byte, stamp, now raft.Stamp) []byte {
	return store.WithTime(command, uint64(stamp), uint64(now))
}

// ReadAt implements [peer.Expiring].
func (m *machine) ReadAt(query []byte, now raft.Stamp) ([]byte, bool) {
	return m.store.ReadAt(query, uint64(now))
}

// ServesSessions implements [peer.Sequential].
func (m *machine) ServesSessions() bool { return m.store.Level() >= store.SessionLevel }

// Observed implements [peer.Sequential].
func (m *machine) Observed() raft.Stamp { return raft.Stamp(m.store.Observed()) }

// ReadDirect implements [peer.DirectReader] for a [*store.ShortRead].
func (m *machine) ReadDirect(query any, now raft.Stamp) bool {
	return m.store.ReadShort(query.(*store.ShortRead), uint64(now))
}

// NeedsRescheduling implements [peer.Rescheduling].
func (m *machine) NeedsRescheduling(now raft.Stamp) bool {
	return m.store.NeedsRescheduling(uint64(now))
}

// Due implements [peer.Expiring].
func (m *machine) Due() raft.Stamp { return raft.Stamp(m.store.Due()) }

// stepTime is about how long a step of a Redis command takes.
const stepTime = 30 * time.Nanosecond

// Effort implements [peer.Metered].
func (m *machine) Effort() time.Duration { return time.Duration(m.store.Steps()) * stepTime }

// StartApply implements [peer.Sliced].
func (m *machine) StartApply(e raft.Entry) peer.Job {
	if e.Kind != raft.Command {
		return nil
	}
	return asJob(m.store.StartApply(uint64(e.Stamp), e.Data))
}

// StartRead implements [peer.Sliced].
func (m *machine) StartRead(query []byte, now raft.Stamp) peer.Job {
	return asJob(m.store.StartRead(query, uint64(now)))
}

// A job adapts a [store.Job] to [peer.Job].
type job struct{ *store.Job }

func asJob(j *store.Job) peer.Job {
	if j == nil {
		return nil
	}
	return job{j}
}

func (j job) Run(effort time.Duration) bool { return j.Job.Run(int(effort / stepTime)) }

// Quick implements [peer.Metered].
func (m *machine) Quick(query []byte) bool { return m.store.Quick(query) }

// Premature implements [peer.Metered].
func (m *machine) Premature(request []byte) bool { return m.store.Premature(request) }

// MemoryBytes implements [peer.Metered].
func (m *machine) MemoryBytes() int { return m.store.MemoryBytes() }

// WithoutGrowth implements [peer.Metered].
func (m *machine) WithoutGrowth(command []byte) []byte { return m.store.WithoutGrowth(command) }

// WithMemoryLimit implements [peer.MemoryLimited].
func (m *machine) WithMemoryLimit(command []byte, bytes int) []byte {
	return m.store.WithMemoryLimit(command, bytes)
}

// Evictable implements [peer.Evicting].
func (m *machine) Evictable() (bytes int, rules uint64, complete bool) {
	e := m.store.SurveyEvictable()
	return e.Bytes, e.Setting, !e.Incomplete
}

// ChooseVictims implements [peer.Evicting].
func (m *machine) ChooseVictims(bytes int) []byte { return m.store.ChooseVictims(bytes) }

// TakeReads implements [peer.Evicting].
func (m *machine) TakeReads() []byte { return m.store.TakeReads() }

// AddReads implements [peer.Evicting].
func (m *machine) AddReads(summary []byte) { m.store.AddReads(summary) }

// AddsData implements [peer.Evicting].
func (m *machine) AddsData(command []byte) bool { return m.store.AddsData(command) }

// SnapshotBytes implements [peer.Stored].
func (m *machine) SnapshotBytes() int { return m.store.SnapshotBytes() }

// Grows implements [peer.Stored].
func (m *machine) Grows(command []byte) bool { return store.MayGrow(command) }

// WithoutDiskGrowth implements [peer.Stored].
func (m *machine) WithoutDiskGrowth(command []byte) ([]byte, bool) {
	return m.store.WithoutDiskGrowth(command)
}

// WithCeiling implements [peer.Capped].
func (m *machine) WithCeiling(command []byte, bytes int, final bool) []byte {
	return m.store.WithCeiling(command, bytes, final)
}

// WithoutExcess implements [peer.Capped].
func (m *machine) WithoutExcess(command []byte, headroom int) []byte {
	return store.WithoutExcess(command, headroom)
}

// Deletes implements [peer.Capped].
func (m *machine) Deletes(command []byte) bool { return store.Deletes(command) }

// Excess implements [peer.Capped].
func (m *machine) Excess(result []byte) int { return store.Excess(result) }

// ReplyBytes implements [peer.Capped].
func (m *machine) ReplyBytes() int { return m.store.RememberedBytes() }

// WithAllowance implements [peer.Budgeted].
func (m *machine) WithAllowance(command []byte, first, full int) []byte {
	return m.store.WithAllowance(command, first, full)
}

// AllowReads implements [peer.Budgeted].
func (m *machine) AllowReads(first, full int) { m.store.AllowReads(first, full) }

// NeedsMemory implements [peer.Budgeted].
func (m *machine) NeedsMemory(result []byte) bool { return store.NeedsMemory(result) }

// UploadOf implements [peer.Budgeted].
func (m *machine) UploadOf(command []byte) (session uint64, bytes int) {
	return store.UploadOf(command)
}

// IsByUser implements [peer.UserAware].
func (*machine) IsByUser(command []byte) bool { return store.HasQuota(command) }

// ChooseAbandoned implements [peer.Reclaiming].
func (m *machine) ChooseAbandoned(now raft.Stamp, isActive func(session uint64) bool) []byte {
	return m.store.ChooseAbandoned(uint64(now), isActive)
}

// Bug implements [peer.Metered].
func (m *machine) Bug() error { return m.store.Bug() }

// Peek implements [peer.Awaitable]. Strings get a type that no collection has.
func (m *machine) Peek(key string) (kind uint8, elements int) {
	if m.hasMoved(key) {
		return message.MovedKey, math.MaxInt
	}
	switch c, present := m.store.Peek([]byte(key)); {
	case c != nil:
		return uint8(c.Type()), c.Len()
	case present:
		return math.MaxUint8, 0
	}
	return 0, 0
}

// Observe implements [peer.Awaitable].
func (m *machine) Observe(f func(key string)) {
	m.store.Observe(f)
	if f == nil {
		m.store.ObserveAll(nil)
	} else {
		m.store.ObserveAll(func() { f(message.AllKeys) })
	}
}

// Available implements [peer.Conditional].
func (m *machine) Available(key, condition string, limit int) int {
	if m.hasMoved(key) {
		return limit + 1
	}
	return m.store.Available([]byte(key), condition, limit)
}

// hasMoved reports whether the key of a waiter belongs to another partition.
func (m *machine) hasMoved(qualified string) bool {
	_, key := store.SplitKey(qualified)
	return !m.store.Owns([]byte(key))
}

// Served implements [peer.Awaitable].
func (m *machine) Served(result []byte) bool {
	reply, err := store.DecodeReply(result)
	return err == nil && waitable.EndsWait(reply.Results)
}

// TakeEvents implements [peer.Emitting] with a [*store.Events].
func (m *machine) TakeEvents() any {
	if events := m.store.TakeEvents(); events != nil {
		return events
	}
	return nil
}

// LastMessage implements [peer.Emitting].
func (m *machine) LastMessage() raft.Stamp { return raft.Stamp(m.store.LastPublished()) }

// LastOrdered implements [peer.Ordering].
func (m *machine) LastOrdered() raft.Stamp { return raft.Stamp(m.store.LastOrdered()) }

// RecordChanges implements [peer.Emitting].
func (m *machine) RecordChanges(on bool) { m.store.RecordChanges(on) }

// Notes implements [peer.Annotating] with [store.Flushes].
func (m *machine) Notes(first, last raft.Stamp) []byte {
	return m.store.Flushes(uint64(first), uint64(last)).AppendTo(nil)
}

// Report implements [peer.Reporting].
func (m *machine) Report(query string, now time.Duration) string {
	return m.store.ReportPrefixes(query, now)
}

// ExpectedPageBytes implements [peer.Mirrored].
func (m *machine) ExpectedPageBytes(query []byte) int { return m.store.ExpectedPageBytes(query) }

// QuietPrefix implements [peer.Mirrored].
func (m *machine) QuietPrefix() (prefix, user uint64) { return m.store.QuietPrefix() }

// TakeChangedPrefixes implements [peer.Mirrored].
func (m *machine) TakeChangedPrefixes() []uint64 { return m.store.TakeChangedPrefixes() }

// LimitMirrors implements [peer.Mirrored].
func (m *machine) LimitMirrors(bytes int) { m.store.LimitMirrors(bytes) }

// SweepMirrors implements [peer.Mirrored].
func (m *machine) SweepMirrors() { m.store.SweepMirrors() }

// DropMirrors implements [peer.Mirrored].
func (m *machine) DropMirrors() { m.store.DropMirrors() }

// Mirrors implements [peer.Mirrored].
func (m *machine) Mirrors() message.Mirrors {
	prefixes, bytes, loads := m.store.Mirrors()
	return message.Mirrors{Prefixes: uint64(prefixes), Bytes: uint64(bytes), Loads: loads}
}

// IsStep implements [peer.Locking].
func (m *machine) IsStep(command []byte) (step, release bool) { return store.IsStep(command) }

// MetLock implements [peer.Locking].
func (m *machine) MetLock(result []byte) bool { return store.IsLockedReply(result) }

// Locked implements [peer.Locking].
func (m *machine) Locked() bool {
	_, locked := m.store.LockedBy()
	return locked
}

// HasMessages implements [peer.Messaging].
func (m *machine) HasMessages(command []byte) bool { return m.store.HasMessages(command) }

// Admit implements [peer.Throttling].
func (m *machine) Admit(command []byte, now time.Duration) bool { return m.store.Admit(command, now) }

// Throttles implements [peer.Throttling].
func (m *machine) Throttles(now time.Duration) bool { return m.store.Throttles(now) }

// IsLocked reports whether a round has locked a key. Blocked clients must not treat such a key as empty.
func (m *machine) IsLocked(key string) bool { return m.store.IsLocked(key) }

// Capture begins a snapshot of the store.
func (m *machine) Capture() peer.Capture { return m.store.Snapshot() }

// CompareCommand implements [peer.Comparing].
func (m *machine) CompareCommand() []byte { return m.store.CompareCommand() }

// BeginsComparison implements [peer.Comparing].
func (m *machine) BeginsComparison(command []byte) bool { return m.store.BeginsComparison(command) }

// UsesData implements [peer.Comparing].
func (m *machine) UsesData(request []byte) bool { return m.store.UsesData(request) }

// CaptureComparable implements [peer.Comparing].
func (m *machine) CaptureComparable() peer.Capture { return m.store.ComparableSnapshot() }

// Restore begins to build a store from a snapshot.
func (m *machine) Restore() peer.Restorer { return restorer{m.store.Loader()} }

// A restorer adapts a [store.Loader] to [peer.Restorer].
type restorer struct{ *store.Loader }

// Machine returns the state machine around the store that was loaded.
func (r restorer) Machine() (peer.StateMachine, error) {
	loaded, err := r.Store()
	if err != nil {
		return nil, err
	}
	return &machine{store: loaded}, nil
}

// Digest returns the hash of the whole state: see [store.Store.Digest].
func (m *machine) Digest() uint64 { return m.store.Digest() }

// Summary returns the number of keys, their hash and memory, and the level.
func (m *machine) Summary() message.Summary {
	s := message.Summary{Items: uint64(m.store.Len()), Hash: m.store.Hash(), MemoryBytes: uint64(m.store.MemoryBytes())}
	s.Expired, s.Placed = m.store.ExpiredKeys(), uint64(m.store.PlacedKeys())
	s.Evicted, s.Eviction = m.store.EvictedKeys(), m.store.ReportedEviction()
	s.Evictable, s.EvictableBytes = uint64(m.store.EvictableKeys()), uint64(m.store.EvictableBytes())
	s.Redelivery = m.store.ReportedRedelivery()
	libraries := m.store.Libraries()
	s.LibraryBytes = uint64(libraries.MemoryBytes())
	s.Redelivered, s.Undeliverable = m.store.Redelivered()
	if level := m.store.Level(); level > store.FirstLevel {
		s.Level = level
	}
	return s
}
