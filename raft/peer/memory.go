package peer

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// A peer keeps its log and its snapshot within the limits that its owner sets. The limits only decide when something
// happens, never what the replica computes: see kv/internal/budget/doc.go.

// LogLimits sets the memory that a peer may use for its log and its snapshots, in bytes. The zero value sets no limit.
type LogLimits struct {
	// Cached limits the data of long entries that stays in memory after the entries were applied.
	Cached int
	// Trailing limits the rest of the memory of the entries before the newest snapshot, unless they are a [LogMemory.Backlog].
	Trailing int
	// Pending limits the entries that are not applied yet, and Waiting the commands from other nodes that wait behind them.
	Pending, Waiting int
	// Capture limits how much the memory may grow while a snapshot is written.
	Capture int
	// Replies limits the long replies to reads that are on their way to one node.
	Replies int
	// Mirrors limits the lists and the registrations of mirrors.
	Mirrors int
	// Step is how much a part of [LogMemory] must change before the peer sends a report.
	Step int
	// Archive limits the entries that stay after a snapshot, because the archive lacks them.
	Archive ArchiveLimits

	// These flags say that the Pending, Waiting or Received memory of all replicas together has reached its limit.
	PendingFull, WaitingFull, ReceivedFull bool
}

// LogMemory reports to a peer's owner the memory that its log and its snapshot use. The owner may answer with [LogLimits]
// and [journal.Compact].
type LogMemory struct {
	Group raft.GroupID
	// Total is all of that memory, including the parts below.
	Total int
	// Pending is the size of a leader's commands that are in the log and not applied yet.
	Pending int
	// Waiting is the size of the requests from other nodes that wait for memory or disk space.
	Waiting int
	// Received is the data of a follower's unapplied entries, as far as it exceeds [LogLimits.Cached].
	Received int
	// Long is the data of the long entries that is still in memory, whether or not they are applied.
	Long int
	// Unsynced says that the log has entries that are not durable yet, and so cannot be released.
	Unsynced bool
	// Replaceable is what a new snapshot would free. It is zero while a snapshot is written, and starts from zero after a
	// failure, so that the attempts do not keep a full disk busy.
	Replaceable int
	// Backlog is what a leader keeps of the entries before its snapshot for followers that are catching up, without Long.
	// The owner limits it with [DropBacklog].
	Backlog int
	// State is the memory of the state machine, which Total does not include. It is at least the length of a snapshot,
	// which also holds what no memory limit counts, such as the pieces of long commands.
	State int
	// Mirrored says that the replica needs its share of [LogLimits.Mirrors].
	Mirrored bool
}

// A Preserving [Capture] keeps old parts of the state in memory while the state machine changes them.
type Preserving interface {
	// PreservedBytes estimates that memory, given the length of the entries that were applied since the capture began.
	PreservedBytes(written int) int
}

// memoryState is what a peer knows about the memory of its log.
type memoryState struct {
	limits   LogLimits
	log      raft.LogMemory // after the last step
	proposed int            // the size of the entries that were proposed since then
	reported LogMemory      // as last sent to the owner
	release  journal.Release
	told     journal.Release // as last sent to the journal
}

// hasLogMemoryFor reports whether a command may enter the log now. A busy node still lets in one short command at a time, so
// that large writes to one partition do not hold up the others.
func (p *Peer) hasLogMemoryFor(c *command) bool {
	limits, pending := &p.memory.limits, p.memory.log.Undelivered+p.memory.proposed
	switch {
	case limits.Pending == 0:
		return true
	case p.captureExcess() > 0:
		return false
	case limits.PendingFull:
		return pending == 0 && c.longBytes == 0
	}
	return pending == 0 || pending+len(c.request.Body) <= limits.Pending
}

// backlogFactor is how many times [LogLimits.Pending] a follower may have on its disk without having applied it.
const backlogFactor = 64

// hasMemoryForEntries reports whether to accept a leader's entries. Otherwise they are dropped, and the leader repeats them.
// Every reason to drop them ends without further entries.
func (p *Peer) hasMemoryForEntries(ctx actors.Context) bool {
	limits, s := &p.memory.limits, &p.status
	if limits.Pending == 0 {
		return true
	}
	unappliedFixed := int(s.Last-p.applied) * (raft.EntryMemoryBytes + p.config.Raft.LongEntryBytes/2)
	isFarBehind := unappliedFixed > limits.Pending || s.LogBytes-p.logBytes() > backlogFactor*limits.Pending
	if limits.ReceivedFull || (isFarBehind && s.Commit > p.applied) {
		ctx.Mark(markNoMemoryForEntries)
		return false
	}
	return true
}

// detachShort returns the entries of a message such that the short ones do not keep the memory of the long ones alive.
func detachShort(entries []raft.Entry, longEntryBytes int) []raft.Entry {
	isLong := func(e raft.Entry) bool { return e.IsLong(longEntryBytes) }
	isShort := func(e raft.Entry) bool { return !isLong(e) }
	if len(entries) < 2 || !slices.ContainsFunc(entries, isLong) || !slices.ContainsFunc(entries, isShort) {
		return entries
	}
	entries = slices.Clone(entries)
	for i, e := range entries {
		if isShort(e) {
			entries[i].Data = bytes.Clone(e.Data)
		}
	}
	return entries
}

// preservedBytes returns the old parts of the state that the running capture or digest keeps alive.
func (p *Peer) preservedBytes() int {
	if c := p.capture.current; c != nil {
		if state, preserves := c.state.(Preserving); preserves {
			return state.PreservedBytes(p.snapshots.appliedBytes)
		}
	}
	if d := p.comparison.digest; d != nil {
		if state, preserves := d.state.(Preserving); preserves {
			return state.PreservedBytes(p.snapshots.appliedBytes - d.dataBefore)
		}
	}
	return 0
}

// captureExcess returns by how much the memory has grown faster than the running capture allows. Half of the limit becomes
// available only as the capture advances, so that writes slow down instead of stopping until its end.
func (p *Peer) captureExcess() int {
	c, limit := p.capture.current, p.memory.limits.Capture
	if c == nil || limit == 0 {
		return 0
	}
	progress := min(float64(c.bytes)/float64(max(c.estimate, 1)), 1)
	growth := p.preservedBytes() + p.fixedBytes(p.applied-c.snapshot.Index)
	return max(growth-limit/2-int(float64(limit/2)*progress), 0)
}

// nextPieceBytes returns the length of the running capture's next piece. Each piece waits for the disk, so a capture that has
// held up writes uses the longest pieces that its memory allows.
func (p *Peer) nextPieceBytes() int {
	c := p.capture.current
	c.urgent = c.urgent || p.captureExcess() > 0
	if !c.urgent {
		return p.config.PieceBytes
	}
	return max(p.config.PieceBytes, min(p.memory.limits.Capture/2, actors.MaxPieceBytes))
}

// captureFallsBehind reports whether the next entry has to wait for the running capture. A leader delays commands before
// that happens, because its reads would wait too.
func (p *Peer) captureFallsBehind() bool {
	if p.capture.current == nil {
		return false
	}
	return p.captureExcess() > p.memory.limits.Pending
}

// fixedBytes estimates the part of [raft.LogMemory.Fixed] that a number of the log's entries take.
func (p *Peer) fixedBytes(entries raft.Index) int {
	return int(entries) * (p.memory.log.Fixed / int(max(p.status.Last+1-p.status.First, 1)))
}

// limitMemory releases and removes entries as the limits demand. It changes the entries in the step's output, so
// these must have been passed on.
func (p *Peer) limitMemory(ctx actors.Context) {
	m, s := &p.memory, &p.status
	if m.limits.Step == 0 {
		return
	}
	if trailing := s.Snapshot + 1 - s.First; trailing > 0 && !p.replica.KeepsBacklog() && p.fixedBytes(trailing) > m.limits.Trailing {
		p.replica.Trim(m.limits.Trailing / p.fixedBytes(1) / 2)
		p.replica.FillStatus(s)
		m.log = p.replica.LogMemory()
	}
	// A log may be as long as the state, but only a follower that is behind is likely to need more than its tail again.
	if tail := p.config.Raft.TrailingBytes; m.log.Long > tail+m.limits.Step {
		m.release.UpTo, m.log = p.replica.Release(p.replicatedIndex(), tail), p.replica.LogMemory()
	}
	if m.log.Long > m.limits.Cached {
		// Entries that are about to be applied stay if they can.
		p.replica.Release(p.applied, m.limits.Cached)
		keep := m.limits.Cached + m.limits.Pending
		if m.limits.ReceivedFull && s.Role != raft.Leader {
			keep = 0
		}
		m.release.UpTo, m.log = p.replica.Release(s.Durable, keep), p.replica.LogMemory()
	}
}

// replicatedIndex returns the last applied entry that this replica will not have to send to another member, unless that
// member loses it or the leader changes.
func (p *Peer) replicatedIndex() raft.Index {
	index := p.applied
	if p.status.Role != raft.Leader {
		return index
	}
	for _, id := range p.status.Configuration.Members() {
		if id != p.config.Raft.ID {
			index = min(index, p.replica.Matched(id))
		}
	}
	return index
}

// tellJournal sends a [journal.Release] if it has changed.
func (p *Peer) tellJournal(ctx actors.Context) {
	m := &p.memory
	m.release.NeedsReplaced, m.release.BacklogBytes = p.readers.needReplaced(), 0
	if m.log.Released > 0 && (p.replica.KeepsBacklog() || p.replica.ExpectsBacklog()) {
		m.release.NeedsReplaced, m.release.BacklogBytes = true, max(p.config.Raft.CatchUpBytes, p.snapshots.newestBytes)
	}
	m.release.ArchiveFrom = p.archiveNeedsFrom()
	if m.release != m.told {
		m.told = m.release
		ctx.Send(p.config.Journal, journal.Release{
			Group: p.config.Group, UpTo: m.told.UpTo, NeedsReplaced: m.told.NeedsReplaced, ArchiveFrom: m.told.ArchiveFrom,
			BacklogBytes: m.told.BacklogBytes,
		})
	}
}

// reportLogMemory sends the owner a [LogMemory] if a part has changed enough. A stopped replica reports that nothing waits.
func (p *Peer) reportLogMemory(ctx actors.Context) {
	m := &p.memory
	if m.limits.Step == 0 {
		return
	}
	now := LogMemory{Group: p.config.Group, State: m.reported.State, Mirrored: p.mirrors != nil}
	if p.running() {
		now.Pending, now.Waiting = m.log.Undelivered, p.waiting.queues[logMemoryGate].remoteBytes+p.parkedBytes()
		now.Long, now.Unsynced = m.log.Long, p.status.Durable < p.status.Last
		now.Backlog = p.backlogBytes()
		if p.status.Role != raft.Leader {
			now.Received = max(m.log.Long-m.limits.Cached, 0)
		}
		if c := &p.capture; c.current == nil {
			now.Replaceable = p.fixedBytes(p.applied - min(max(p.snapshots.newestIndex, c.begunIndex), p.applied))
		}
	}
	now.Total = m.log.Long + m.log.Fixed + now.Pending + now.Waiting + p.preservedBytes() + p.archive.bytes
	old := &m.reported
	moved := func(a, b int) bool { return max(a-b, b-a) >= m.limits.Step }
	partMoved := moved(now.Pending, old.Pending) || moved(now.Waiting, old.Waiting) || moved(now.Received, old.Received)
	partMoved = partMoved || now.Mirrored != old.Mirrored
	if !partMoved && !moved(now.Total, old.Total) && !moved(now.Replaceable, old.Replaceable) && !moved(now.Backlog, old.Backlog) {
		return
	}
	if !p.halfApplied() {
		now.State = max(p.machine.MemoryBytes(), p.estimateSnapshot())
	}
	*old = now
	ctx.Send(p.config.Owner, now)
}
