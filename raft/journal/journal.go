// Package journal is the log on disk that all groups of a node share. Peers hand it what
// their replicas must not forget. What gathers in one turn, or while the disk is busy,
// becomes one record and one sync (group commit). When the log has grown, the journal goes
// on in a new one, which begins with what is still needed of the old one.
// docs/internals/storage-format.md specifies the format.
package journal

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
)

// Name is what the journal of a node is called.
const Name = "journal"

// An Append asks the journal to make one [raft.Save] of one group durable. A peer
// sends its Saves in the order of their numbers and is answered [Saved]. The journal
// keeps the entries until a snapshot or other entries take their place.
type Append struct {
	Group raft.GroupID
	Save  raft.Save
	// Lost says that the state which the group's entries follow cannot be read any
	// more: what was appended before is void. The Save is damaged, and the first.
	Lost bool
}

// Saved tells the peer of a group that its Saves up to Number are durable.
type Saved struct {
	Group  raft.GroupID
	Number uint64
}

// Remove asks the journal to replace all that it holds of a group by the tombstone of its
// removed replica. The answer is [Removed]. A replica that is added again begins with the
// tombstone, and with Save number 1.
type Remove struct {
	Group     raft.GroupID
	Tombstone raft.Tombstone
}

// Removed answers [Remove]: the tombstone is durable.
type Removed struct {
	Group raft.GroupID
}

// Compact asks the peer of a group to take a snapshot soon, because the entries of this group
// take much of the journal's room. It goes to the sender of the group's last Append, or to the
// owner of the journal if there was none since the start.
type Compact struct {
	Group raft.GroupID
	// IfShorter says that the entries are about to be copied to the next generation, and that a
	// snapshot is wanted only if it is much shorter than they are.
	IfShorter bool
	// IfNoLonger says that a snapshot is wanted only if it is no longer than the entries that it replaces.
	IfNoLonger bool
}

// DiskStall tells the owner of the journal that a sync takes too long, or that it has ended.
type DiskStall struct{ Stalled bool }

// Recovered tells the owner of the journal, once, what the journal held when it was opened.
// Only then the journal takes Appends.
type Recovered struct {
	// States is sorted by group. A group that never saved anything is missing.
	States []GroupState
	// Damaged says that durable records have been lost, now or at an earlier start. Groups
	// that are missing from States may have made promises, too. Those in States say
	// themselves if they may have lost something.
	Damaged bool
	// NewlyDamaged says that the damage was found at this start.
	NewlyDamaged bool
}

// A GroupState is what one replica finds when it starts: its State, or the Tombstone of
// one that was removed.
type GroupState struct {
	Group     raft.GroupID
	State     raft.State
	Tombstone *raft.Tombstone
}

// A Config describes a journal.
type Config struct {
	// Owner is sent [Recovered], after which it starts the peers, and [DiskStall].
	Owner actors.Ref
	// GenerationBytes is how much is appended to a generation before the next one begins,
	// or twice as much as was copied into it, if that is more. So a start reads at most this
	// much, or three times what was needed when the generation began. A generation of which little is needed ends earlier.
	GenerationBytes int
	// CopyBytes is how much is copied into the next generation between two batches, or as
	// much as was appended meanwhile, if that is more. It bounds how long appends wait for
	// the copying.
	CopyBytes int
	// ReportSize has the owner sent [Size].
	ReportSize bool
	// SyncReportInterval, unless zero, has the owner sent [SyncTimes], at most once in that time.
	SyncReportInterval time.Duration
	// Scale reduces the length of a record. It is for simulations.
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
	recovery     *recovery      // nil once the journal takes appends
	expected     []raft.GroupID // see [Journal.Expect]
	replay       *Replay        // the state of all groups, with what is not durable yet
	current      generation
	next         *nextGeneration // or nil
	highest      uint64          // number of a generation ever begun: none is used twice
	obsolete     []string        // logs to remove after the running sync
	space        spaceState
	sinceCompact int // bytes written since peers were last asked for snapshots

	pending  []pendingChange // not written yet, in the order received
	batcher  batcher         // empty between two turns
	reusable []byte          // the memory of the last record, for use after its sync; or nil
	replies  []reply         // to send after the running sync
	syncing  bool            // a sync of the current generation runs
	lastSync uint64          // number of the newest sync
	stall    stallWatch
	timer    syncTimer
	failed   bool // nothing is written after a failure of the disk
}

// A copyingDisk does not use the memory of a record after the next sync of its log.
type copyingDisk interface{ CopiesRecords() }

// maxReusedBytes is the size of the longest record whose memory is kept.
const maxReusedBytes = 1 << 20

// A pendingChange waits for the next batch.
type pendingChange struct {
	Change
	group *group // nil for a removal
	from  actors.Ref
	both  bool // the next generation needs it too
}

// A reply is sent once a batch is durable.
type reply struct {
	to      actors.Ref
	message actors.Message
}

// New returns a journal that opens its log when it is started.
func New(c Config) *Journal {
	return &Journal{config: c.withDefaults(), recovery: &recovery{}, batcher: batcher{limit: c.Scale.Bytes(MaxBatchBytes)}}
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
	case actors.LogSynced:
		j.logSynced(ctx, m)
	case actors.LogRemoved:
		j.logRemoved(ctx, m)
	case Renew:
		j.space.renew = true
	case checkStall:
		j.checkStall(ctx, m)
	}
}

// Flush writes what has gathered unless a sync runs, during which more may gather. It copies
// to the next generation only while nothing waits, so that all it copies has been written.
func (j *Journal) Flush(ctx actors.Context) {
	if j.failed {
		return
	}
	if !j.syncing {
		if j.next.complete() {
			j.switchGeneration(ctx)
		}
		if len(j.pending)+len(j.obsolete) > 0 {
			j.write(ctx)
			j.stall.begin(ctx, j.lastSync)
		}
	}
	if n := j.next; n != nil && n.outgrown && !n.syncing {
		j.abandonNext(ctx)
	}
	defer j.reportSize(ctx)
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
	case !n.isOpen() || n.syncing || len(n.todo) == 0:
	case j.recovery == nil && !j.restFits(ctx):
		j.abandonNext(ctx)
	default:
		j.copyPiece(ctx)
	}
}

// append takes an append for the next batch. One that recovery would refuse is refused here,
// while the promise has not been given yet.
func (j *Journal) append(ctx actors.Context, from actors.Ref, a Append) {
	assert(j.recovery == nil, "an append before the journal was recovered")
	assert(a.Group != 0, "an append of no group")
	if a.Lost {
		assert(a.Save.Damaged, "a group that is lost and not damaged")
		ctx.Mark(markLost)
		delete(j.replay.groups, a.Group)
	}
	isNew := !j.replay.groups[a.Group].exists()
	g := j.replay.group(a.Group)
	if isNew {
		j.skipCopy(g)
	}
	c := Change{Append: a, before: g.termBefore(a.Save)}
	if err := g.save(c); err != nil {
		panic(fmt.Sprintf("journal: group %d: save %d: %v", a.Group, a.Save.Number, err))
	}
	g.sender = from
	j.pending = append(j.pending, pendingChange{Change: c, group: g, from: from, both: j.next.holds(g)})
}

// remove takes a removal for the next batch. It goes to the next generation, too, where it
// replaces what has been copied of the group.
func (j *Journal) remove(from actors.Ref, m Remove) {
	assert(j.recovery == nil, "a removal before the journal was recovered")
	c := Change{Append: Append{Group: m.Group}, Tombstone: &m.Tombstone}
	g := newTombstone(c)
	j.replay.put(m.Group, g)
	j.skipCopy(g)
	j.pending = append(j.pending, pendingChange{Change: c, from: from, both: j.next.isOpen()})
}

// skipCopy records that nothing of g needs to be copied to the next generation, because all
// there is of it will be appended there.
func (j *Journal) skipCopy(g *group) {
	if j.next.isOpen() {
		g.copiedTo, g.fullyCopied = j.next.number, true
	}
}

// write writes all pending changes and starts one sync. A group gets one reply, for the last
// of its appends.
func (j *Journal) write(ctx actors.Context) {
	j.lastSync++
	j.batcher.buffer = j.reusable
	if j.next.isOpen() && !j.pendingFitsTwice(ctx) {
		j.next.outgrown = true
	}
	for _, c := range j.pending {
		j.batcher.add(c.Change)
	}
	records := j.batcher.finish()
	j.reusable = nil
	if _, copies := ctx.Disk().(copyingDisk); copies && len(records) == 1 && cap(records[0]) <= maxReusedBytes {
		j.reusable = records[0]
	}
	written := j.current.write(ctx.Disk(), records)
	j.sinceCompact += written
	if n := j.next; n.isOpen() {
		for _, c := range j.pending {
			if c.both {
				j.batcher.add(c.Change)
			}
		}
		if n.write(ctx.Disk(), j.batcher.finish()) > 0 {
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
	clear(j.pending) // lets go of the entries
	j.pending = j.pending[:0]
}

// logSynced sends the replies of a batch that is durable. The coming Flush writes the next.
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

// logRemoved logs a failure. It costs no more than room until the next start, because the
// number of the log is not used again.
func (j *Journal) logRemoved(ctx actors.Context, m actors.LogRemoved) {
	j.space.removals--
	if m.Err != nil {
		ctx.Log().Error("cannot remove an old journal log", "log", m.Log, "error", m.Err)
	}
}

// fail ends the node.
func (j *Journal) fail(ctx actors.Context, err error) {
	j.failed = true
	ctx.Halt(fmt.Errorf("journal: %w", err))
}

// stallTimeout is how long a sync may take before it counts as stalled: far longer than on any
// disk that works, and no longer than until leaders hand over because of it.
const stallTimeout = time.Second

// A stallWatch checks each stallTimeout whether a sync still runs. A disk that does nothing
// brings no error: without the watch the node would merely fall behind.
type stallWatch struct {
	set      bool          // a check is coming
	begun    time.Duration // when the sync under watch began
	reported bool          // the owner knows of the stall
}

// checkStall is what the journal sends itself to check the sync with that number.
type checkStall struct{ sync uint64 }

// begin watches over a sync. If a check is coming, it will see to this sync, too.
func (w *stallWatch) begin(ctx actors.Context, sync uint64) {
	if !w.set {
		*w = stallWatch{set: true, begun: ctx.Now()}
		ctx.After(stallTimeout, checkStall{sync})
	}
}

// checkStall reports a sync that has been running since the check was set.
func (j *Journal) checkStall(ctx actors.Context, m checkStall) {
	w := &j.stall
	w.set = false
	switch {
	case !j.syncing:
	case j.lastSync != m.sync: // the disk works: this is another sync
		w.begin(ctx, j.lastSync)
	case ctx.Now()-w.begun >= 2*stallTimeout:
		// So late a check shows that the process stood still, as after SIGSTOP. The completion of
		// the sync may be in the mailbox, behind this message.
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

// assert panics unless ok: to go on would be to forget a promise.
func assert(ok bool, otherwise string) {
	if !ok {
		panic("journal: " + otherwise)
	}
}
