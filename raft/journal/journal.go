// Package journal is the write-ahead log that all groups of a node share. Peers send it the state that their replicas
// must persist. Appends that arrive in one turn, or while the disk is busy, are written as one record with one sync
// (group commit). When the log has grown, the journal compacts it by copying the live data into a new log, called a
// generation. docs/internals/storage-format.md specifies the format.
//
// A sync starts as soon as the previous one ends. Pausing 2 ms to collect larger batches would gain about a tenth of the
// throughput on a saturated CPU, but would cost up to two thirds of it otherwise.
package journal

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
)

// Name is the actor name of a node's journal.
const Name = "journal"

// An Append asks the journal to make one group's [raft.Save] durable. The reply is [Saved]. A peer sends its Saves in
// the order of their numbers. The journal keeps the entries until a snapshot or other entries replace them.
type Append struct {
	Group raft.GroupID
	Save  raft.Save
	// Lost reports that the group's snapshot is unreadable or is being erased, so the journal discards everything that was
	// appended for the group before. The Save must be marked as damaged and have no number. The next Save has number 1.
	Lost bool
}

// Saved tells the peer of a group that its Saves up to Number are durable.
type Saved struct {
	Group  raft.GroupID
	Number uint64
}

// Remove asks the journal to replace all its data for a group with the tombstone of the removed replica. The reply is
// [Removed]. A replica that is added again starts from the tombstone, and with Save number 1.
type Remove struct {
	Group     raft.GroupID
	Tombstone raft.Tombstone
}

// Removed answers [Remove]: the tombstone is durable.
type Removed struct {
	Group raft.GroupID
}

// Compact asks the peer of a group to take a snapshot soon, because the group's entries take up much of the journal. It
// is sent to the sender of the group's last Append, or to the journal's owner if there has been none since startup.
type Compact struct {
	Group raft.GroupID
	// IfShorter means that the entries are about to be copied to the next generation, and that a snapshot is wanted
	// only if it is much smaller than they are.
	IfShorter bool
	// IfNoLonger means that a snapshot is wanted only if it is no larger than the entries that it replaces.
	IfNoLonger bool
}

// DiskStall tells the journal's owner that a sync is taking too long, or that such a sync has completed.
type DiskStall struct{ Stalled bool }

// Recovered is sent once to the journal's owner, with the state that the journal held when it was opened. The journal
// accepts Appends only after that.
type Recovered struct {
	// States is sorted by group. A group that never saved anything is missing.
	States []GroupState
	// Damaged reports that durable records were lost, at this startup or an earlier one. A group that is missing from
	// States may then have lost its vote and entries. The groups in States have their own Damaged flags.
	Damaged bool
	// NewlyDamaged reports that the damage was found at this startup.
	NewlyDamaged bool
}

// A GroupState is the recovered State of one replica, or its Tombstone if it was removed.
type GroupState struct {
	Group     raft.GroupID
	State     raft.State
	Tombstone *raft.Tombstone
}

// A Config describes a journal.
type Config struct {
	// Owner receives [Recovered], after which it starts the peers, and [DiskStall].
	Owner actors.Ref
	// GenerationBytes is how much is appended to a generation before it is compacted. The limit is raised to twice the
	// amount that was copied into the generation, if that is more. Startup therefore reads about this much, or three
	// times the data that was live when the generation started. A generation with little live data is compacted
	// earlier.
	GenerationBytes int
	// CopyBytes is how much a compaction copies between two batches of appends. It copies more if more was appended in
	// the meantime. This bounds how long appends wait for the compaction.
	CopyBytes int
	// LongEntryBytes is [raft.Config.LongEntryBytes]. Unless it is zero, the disk must be an [actors.Rereader].
	LongEntryBytes int
	// BufferBytes, unless zero, is the usual limit of a record's size. It also limits the memory of compaction and recovery.
	BufferBytes int
	// ReportSize enables [Size] messages to the owner.
	ReportSize bool
	// SyncReportInterval is the minimum interval between [SyncTimes] messages to the owner. Zero disables them.
	SyncReportInterval time.Duration
	// Scale reduces the maximum record size, for simulations.
	Scale scale.Percent
}

// The defaults of [Config].
const (
	DefaultGenerationBytes = 256 << 20
	DefaultCopyBytes       = 512 << 10
)

func (c Config) withDefaults() Config {
	if c.GenerationBytes == 0 {
		c.GenerationBytes = DefaultGenerationBytes
	}
	if c.CopyBytes == 0 {
		c.CopyBytes = DefaultCopyBytes
	}
	return c
}

// A Journal is the actor that writes the log. Create one with [New].
type Journal struct {
	config       Config
	recovery     *recovery      // nil once the journal accepts appends
	expected     []raft.GroupID // see [Journal.Expect]
	replay       *Replay        // the state of all groups, including changes that are not durable yet
	current      generation
	next         *nextGeneration // nil unless a compaction is in progress
	highest      uint64          // the highest generation number so far; numbers are never reused
	obsolete     []string        // logs to remove after the running sync
	kept         []string        // replaced logs that a damaged group may need
	switched     bool            // the current generation is new, and its first sync has not begun
	space        spaceState
	sinceCompact int // bytes written since peers were last asked for snapshots

	loads        []load // the oldest first
	loadsForCopy bool   // one of them is for the next generation

	pending  []pendingChange // not written yet, in the order received
	batcher  batcher         // empty between two turns
	reusable []byte          // the last record's buffer, which may be reused after its sync; or nil
	replies  []reply         // to send after the running sync
	syncing  bool            // the current generation is being synced
	lastSync uint64          // number of the newest sync
	stall    stallWatch
	timer    syncTimer
	failed   bool // nothing is written after a disk failure
}

// A copyingDisk does not retain a record's buffer after the next sync of its log.
type copyingDisk interface{ CopiesRecords() }

// maxReusedBytes is the size of the largest record buffer that is reused.
const maxReusedBytes = 1 << 20

// A pendingChange waits for the next batch.
type pendingChange struct {
	Change
	group *group // nil for a removal
	from  actors.Ref
	both  bool // must also be written to the next generation
}

// A reply is sent once a batch is durable.
type reply struct {
	to      actors.Ref
	message actors.Message
}

// New returns a journal that opens its log when it is started.
func New(c Config) *Journal {
	b := batcher{limit: c.Scale.Bytes(MaxBatchBytes), longEntryBytes: c.LongEntryBytes}
	if c.BufferBytes > 0 {
		b.limit = min(b.limit, c.BufferBytes)
	}
	return &Journal{config: c.withDefaults(), recovery: &recovery{}, batcher: b}
}

// Receive collects appends; [Journal.Flush] writes them.
func (j *Journal) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		ctx.Disk().ListLogs()
	case actors.LogsListed:
		j.logsListed(ctx, m)
	case actors.LogOpened:
		j.logOpened(ctx, m)
	case Append:
		j.append(ctx, from, m)
	case Remove:
		j.remove(from, m)
	case Release:
		j.release(m)
	case Load:
		j.loads = append(j.loads, load{Load: m, to: from})
	case actors.LogReread:
		j.logReread(ctx, m)
	case actors.LogSynced:
		j.logSynced(ctx, m)
	case actors.LogRemoved:
		j.logRemoved(ctx, m)
	case Renew:
		j.space.renew, j.space.optional, j.space.postponed = true, m.Optional, false
	case Led:
		j.releaseKept(m)
	case checkStall:
		j.checkStall(ctx, m)
	}
}

// Flush writes the pending changes, unless a sync is running, in which case they keep accumulating. It copies to the
// next generation only when no change is pending, so that everything it copies has already been written.
func (j *Journal) Flush(ctx actors.Context) {
	if j.failed {
		return
	}
	if !j.syncing {
		if j.next.complete() {
			j.switchGeneration(ctx)
		}
		j.releaseKept(nil)
		if len(j.pending)+len(j.obsolete) > 0 || j.switched {
			j.write(ctx)
			j.stall.begin(ctx, j.lastSync)
		}
	}
	if n := j.next; n != nil && n.outgrown && !n.syncing {
		j.abandonNext(ctx)
	}
	defer j.reportSize(ctx)
	defer j.startLoads(ctx)
	if len(j.pending) > 0 {
		return
	}
	if j.recovery == nil && j.sinceCompact >= j.config.GenerationBytes {
		j.sinceCompact = 0
		j.requestSnapshots(ctx)
	}
	appended := j.current.bytes - j.current.copiedBytes
	if j.recovery == nil {
		j.announceCopy(ctx, appended)
	}
	switch n := j.next; {
	case n == nil && j.recovery == nil && j.shouldBegin(ctx, appended):
		ctx.Mark(markBegun)
		j.openNext(ctx.Disk())
	case !n.isOpen() || n.syncing || len(n.todo) == 0 || j.loadsForCopy:
	case j.recovery == nil && !j.restFits(ctx):
		j.abandonNext(ctx)
	default:
		j.copyPiece(ctx)
	}
}

// append queues an append for the next batch. It panics on an append that recovery would reject, before the append can
// be acknowledged.
func (j *Journal) append(ctx actors.Context, from actors.Ref, a Append) {
	assert(j.recovery == nil, "an append before the journal was recovered")
	assert(a.Group != 0, "an append of no group")
	if a.Lost {
		assert(a.Save.Damaged, "a group that is lost and not damaged")
		ctx.Mark(markLost)
		j.current.hasLost = true
		delete(j.replay.groups, a.Group)
		delete(j.current.places, a.Group)
	}
	isNew := !j.replay.groups[a.Group].exists()
	g := j.replay.group(a.Group)
	if isNew {
		j.skipCopy(g)
	}
	if a.Save.Snapshot.Index > 0 && !g.needsReplaced { // the peer may keep some entries before the new snapshot
		j.current.places.forget(a.Group, g.lastUnneeded())
	}
	c := Change{Append: a, before: g.termBefore(a.Save)}
	if err := g.save(c); err != nil {
		panic(fmt.Sprintf("journal: group %d: save %d: %v", a.Group, a.Save.Number, err))
	}
	g.sender = from
	j.pending = append(j.pending, pendingChange{Change: c, group: g, from: from, both: j.next.holds(g)})
}

// remove queues a removal for the next batch. The removal is also written to the next generation, where it replaces any
// data that was already copied for the group.
func (j *Journal) remove(from actors.Ref, m Remove) {
	assert(j.recovery == nil, "a removal before the journal was recovered")
	c := Change{Append: Append{Group: m.Group}, Tombstone: &m.Tombstone}
	g := newTombstone(c)
	j.replay.put(m.Group, g)
	delete(j.current.places, m.Group)
	j.skipCopy(g)
	j.pending = append(j.pending, pendingChange{Change: c, from: from, both: j.next.isOpen()})
}

// skipCopy marks g as fully copied to the next generation, because all its data will be appended there directly.
func (j *Journal) skipCopy(g *group) {
	if j.next.isOpen() {
		g.copiedTo, g.fullyCopied = j.next.number, true
	}
}

// write writes all pending changes and starts one sync. A group gets one reply, for the last
// of its appends.
func (j *Journal) write(ctx actors.Context) {
	j.lastSync++
	j.switched = false
	j.batcher.buffer = j.reusable
	if j.next.isOpen() && !j.pendingFitsTwice(ctx) {
		j.next.outgrown = true
	}
	for _, c := range j.pending {
		j.batcher.add(c.Change)
	}
	records, written := j.current.write(ctx.Disk(), &j.batcher)
	j.reusable = nil
	if _, copies := ctx.Disk().(copyingDisk); copies && len(records) == 1 && cap(records[0]) <= maxReusedBytes {
		j.reusable = records[0]
	}
	j.sinceCompact += written
	if n := j.next; n.isOpen() {
		for _, c := range j.pending {
			if c.both {
				j.batcher.add(c.Change)
			}
		}
		if _, both := n.write(ctx.Disk(), &j.batcher); both > 0 {
			ctx.Mark(markBoth)
		}
		n.appendedBytes += written
	}
	ctx.Disk().SyncLog(j.current.log, j.lastSync)
	j.syncing = true
	j.timer.begunAt, j.timer.bytes = ctx.Now(), written
	j.replies = make([]reply, 0, len(j.pending))
	for _, c := range j.pending {
		switch g := c.group; {
		case c.Tombstone != nil:
			j.replies = append(j.replies, reply{c.from, Removed{c.Group}})
		case g.replyBatch == j.lastSync:
			j.replies[g.replyIndex] = reply{c.from, Saved{c.Group, c.Save.Number}}
		default:
			g.replyBatch, g.replyIndex = j.lastSync, len(j.replies)
			j.replies = append(j.replies, reply{c.from, Saved{c.Group, c.Save.Number}})
		}
	}
	clear(j.pending) // releases the entries
	j.pending = j.pending[:0]
}

// logSynced sends the replies for a batch that is now durable. The next Flush writes the following batch.
func (j *Journal) logSynced(ctx actors.Context, m actors.LogSynced) {
	if m.Err != nil {
		ctx.Mark(markSyncFailed)
		j.fail(ctx, fmt.Errorf("sync log %s: %w", m.Log, m.Err))
		return
	}
	if j.next != nil && m.Log == j.next.log {
		assert(j.next.syncing && m.Mark == j.next.lastSync, "a sync of the past is done that was not asked for")
		j.next.syncing = false
		return
	}
	assert(j.syncing && m.Log == j.current.log && m.Mark == j.lastSync, "a sync is done that was not asked for")
	j.syncing = false
	j.timeSync(ctx)
	j.stallEnded(ctx)
	j.removeObsolete(ctx.Disk())
	for _, r := range j.replies {
		ctx.Send(r.to, r.message)
	}
	j.replies = nil
	if j.recovery != nil {
		j.finishRecovery(ctx)
	}
}

// removeObsolete removes the logs that the current generation has replaced.
func (j *Journal) removeObsolete(disk actors.Disk) {
	for _, log := range j.obsolete {
		disk.RemoveLog(log)
		j.space.removals++
	}
	j.obsolete = nil
}

// logRemoved logs a failed removal. The leftover log only wastes space until the next startup, because its generation
// number is not reused.
func (j *Journal) logRemoved(ctx actors.Context, m actors.LogRemoved) {
	j.space.removals--
	if m.Err != nil {
		ctx.Log().Error("cannot remove an old journal log", "log", m.Log, "error", m.Err)
	}
}

// fail halts the node.
func (j *Journal) fail(ctx actors.Context, err error) {
	j.failed = true
	ctx.Halt(fmt.Errorf("journal: %w", err))
}

// stallTimeout is how long a sync may take before it counts as stalled. It is far longer than any working disk needs,
// and no longer than the stall that makes leaders transfer their leadership.
const stallTimeout = time.Second

// A stallWatch checks every stallTimeout whether the same sync is still running. A hung disk reports no error, so
// without this check the node would silently fall behind.
type stallWatch struct {
	set      bool          // a check is scheduled
	begun    time.Duration // when the watched sync started
	reported bool          // the owner has been notified of the stall
}

// checkStall is the timer message for checking the sync with the given number.
type checkStall struct{ sync uint64 }

// begin schedules a check of a sync. If a check is already scheduled, that check starts watching this sync when it
// fires.
func (w *stallWatch) begin(ctx actors.Context, sync uint64) {
	if !w.set {
		*w = stallWatch{set: true, begun: ctx.Now()}
		ctx.After(stallTimeout, checkStall{sync})
	}
}

// checkStall reports a stall if the same sync has been running since the check was scheduled.
func (j *Journal) checkStall(ctx actors.Context, m checkStall) {
	w := &j.stall
	w.set = false
	switch {
	case !j.syncing:
	case j.lastSync != m.sync: // the watched sync has completed, and a later one is running
		w.begin(ctx, j.lastSync)
	case ctx.Now()-w.begun >= 2*stallTimeout:
		// The check is so late that the process must have been paused, as by SIGSTOP. The sync's completion may be in
		// the mailbox behind this message.
		w.begin(ctx, j.lastSync)
	default:
		w.reported = true
		ctx.Send(j.config.Owner, DiskStall{Stalled: true})
		ctx.Log().Error("the disk is not responding: this node cannot vote or acknowledge writes until the pending sync completes", "log", j.current.log, "for", ctx.Now()-w.begun)
	}
}

// stallEnded reports the end of a stall that was reported.
func (j *Journal) stallEnded(ctx actors.Context) {
	if w := &j.stall; w.reported {
		w.reported = false
		ctx.Send(j.config.Owner, DiskStall{})
		ctx.Log().Warn("the disk is responding again", "after", ctx.Now()-w.begun)
	}
}

// assert panics unless ok, because continuing could lose acknowledged data.
func assert(ok bool, otherwise string) {
	if !ok {
		panic("journal: " + otherwise)
	}
}
