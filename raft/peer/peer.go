package peer

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/bits"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// MaxBodyBytes is the length of the longest request body.
const MaxBodyBytes = 24 << 20

// The compiler checks that the journal accepts every command that a peer accepts.
const _ uint = journal.MaxDataBytes - MaxBodyBytes

// A Peer is the actor that drives one replica. Create one with [New].
type Peer struct {
	config         Config
	replica        *raft.Replica // nil until the state machine is restored
	status         raft.Status   // the replica's status after its last step
	machine        Store
	features       features
	dropped        bool           // the machine is a [droppedState]
	ctx            actors.Context // set during a call to the replica, which needs random numbers
	startedAt      time.Duration  // any lease that the replica granted before a restart began earlier
	stopReason     string         // why the replica has stopped, or empty
	panicked       *Panicked      // a panic for which it has yet to stop, or nil
	erasing        eraseStage
	reportedDamage bool            // damage has been logged, and its repair has not
	tombstone      *raft.Tombstone // nil unless the replica was removed

	input raft.Input // collected for the next step

	// These fields hold the requests and replies that wait: see the package comment.
	reads     readTable
	waiting   waitTable
	commands  commandTable
	admin     adminRequests
	waitlist  *waitlist.List // nil unless the replica leads and has received a blocking command
	held      heldReplies
	downloads Downloads

	notices     noticeState
	slowReplies SlowReplies
	lanes       replyLanes

	outbox   outbox
	backlog  backlog
	expiry   expiry
	eviction evictionState
	locks    lockStatus
	sessions sessionReads
	feed     feedState
	readers  logReaders
	lags     followerLags
	archive  archiveState
	space    spaceState
	work     workState
	permit   permitState
	memory   memoryState
	loads    loadQueue
	calls    callMeter

	memberTable  memberTable
	leadingSince time.Duration // when the replica last began or ceased to lead

	applied      raft.Index // the newest entry that the state machine holds
	appliedStamp raft.Stamp // the stamp of that entry
	applying     raft.Index // the entry that the state machine is running in this call, or zero
	snapshots    snapshotState
	catchUp      catchUpState
	checksums    checksums
	comparison   comparison
	leaderInfo   LeaderInfo  // as last sent to the owner
	clockOffset  ClockOffset // likewise
	memoryBytes  int         // likewise
	timer        timer
	ignored      uint64 // counts messages that no replica of the group can have sent
}

// New returns a peer, which does nothing until it receives [actors.Started].
func New(c Config) *Peer {
	assert(c.Group != 0, "the configuration has no group")
	assert(c.MaxPending > 0, "group %d: MaxPending must be positive", c.Group)
	assert(c.SnapshotBytes > 0, "group %d: SnapshotBytes must be positive", c.Group)
	c.PieceBytes = cmp.Or(c.PieceBytes, snapshot.PieceBytes)
	if c.Label.Equal(slog.Attr{}) {
		c.Label = slog.Uint64("group", uint64(c.Group))
	}
	p := &Peer{
		config: c, reads: readTable{byNumber: map[uint64]*read{}},
		leaderInfo: LeaderInfo{Group: c.Group, Voters: slices.Sorted(slices.Values(c.Raft.Voters))},
		memory:     memoryState{limits: c.Logs},
		outbox:     outbox{members: c.Members, unmet: c.Unmet},
		input:      raft.Input{MovedTo: c.MovedTo, SharesJournal: c.SharesJournal},
	}
	p.comparison.schedule = newComparisonSchedule(&c)
	p.input.IsSnapshotStale = p.isSnapshotStale
	p.setMachine(c.Machine)
	p.config.Machine = nil // it must not stay in memory once a snapshot has replaced it
	return p
}

// setMachine replaces the state machine, and drops the work that was meant for the previous machine.
func (p *Peer) setMachine(m StateMachine) {
	p.cancelJob()
	p.leaveComparison()
	p.machine, p.backlog.entries = asStore(m), nil
	p.features = featuresOf(m)
	p.calls.counted = p.machine.Calls()
	_, p.dropped = m.(*droppedState)
	p.input.WithTime = nil
	if p.features.expiring {
		p.input.WithTime = p.withTime
	}
}

// Receive collects what happens in a turn; [Peer.Flush] acts on it.
func (p *Peer) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if p.panicked != nil {
		p.stopAfterPanic(ctx)
	}
	defer p.containPanic(ctx)
	if p.stopReason != "" {
		p.receiveStopped(ctx, m)
	}
	p.receive(ctx, from, m)
}

func (p *Peer) receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) { // these are also handled during the initial restore and after a stop
	case actors.Started:
		p.start(ctx)
		return
	case message.StatusRequest:
		ctx.Send(from, p.statusResponse(m.Query, ctx.Now()))
		return
	case message.Response:
		if !message.RelayResponse(ctx, from, m) {
			p.ignore(ctx, from, m)
		}
		return
	case snapshot.Loaded:
		p.loaded(ctx, m)
		return
	case journal.Compact:
		p.requestSnapshot(m)
		return
	case journal.Removed:
		ctx.Send(p.config.Owner, Removed{Group: p.config.Group, Tombstone: *p.tombstone})
		return
	case FeedDemand:
		p.receiveDemand(m)
		return
	case Delivered:
		p.held.endFeedHold(ctx, m)
		return
	case nextTurn:
		p.backlog.yielding = false
		return
	case WorkLimits:
		p.config.Work = m
		return
	case WorkGrant:
		p.work.granted = m.Until
		return
	case Permit:
		p.permit.granted = m.Stamp
		return
	case FullNodes:
		p.config.Full, p.memberTable.current = m, false
		return
	case Quotas, RecentReads:
		p.receiveEviction(m)
		return
	case LastResorts:
		p.input.LastResorts = m
		return
	case LogLimits:
		p.memory.limits = m
		return
	case DiskLimits, SpaceAnswer, snapshot.RemovalsDone:
		p.receiveSpace(ctx, m)
		return
	case MapChanged:
		p.outbox.members, p.outbox.unmet, p.input.MovedTo = m.Members, m.Unmet, m.MovedTo
		p.input.SharesJournal = m.SharesJournal
		return
	case NodeLiveness:
		p.sendToMetNodes(ctx, m.Unmet)
		if p.stopReason == "" {
			p.input.Liveness = append(p.input.Liveness, raft.Liveness{ID: raft.ID(m.Node), Silent: m.Silent})
		}
		return
	}
	if !p.running() {
		p.refuseRequest(ctx, from, m)
		return
	}
	switch m := m.(type) {
	case raft.Message:
		if (len(m.Entries) == 0 || p.hasRoomForEntries(ctx)) && p.admitEntries(ctx, from, m) {
			p.receiveRaft(ctx, from, m)
		}
	case message.Request:
		c := client{ReturnAddress: message.ReturnAddressOf(from, &m)}
		switch {
		case message.Relay(ctx, from, &m, p.status.Leader):
		case !p.admits(ctx, from):
			c.Send(ctx, notLeader)
		case m.Download != 0:
			p.nextPiece(ctx, m, c)
		case !p.hasState():
			p.respond(ctx, c, notLeader)
		case m.Archived != 0:
			p.archive.archived = m.Archived
		case m.LogFrom != 0:
			p.sendLog(ctx, m, c)
		case m.Wait != nil:
			p.receiveWait(ctx, m, c)
		case m.Read:
			p.receiveRead(ctx, &m, c)
		default:
			p.receiveCommand(ctx, m, c)
		}
	case message.ChangeRequest:
		p.receiveChangeRequest(ctx, m, clientAt(from, m.ID))
	case message.TransferRequest:
		p.receiveTransferRequest(ctx, m, clientAt(from, m.ID))
	case NodeEnded:
		p.input.Ended = append(p.input.Ended, raft.ID(m.Node))
	case Checksum:
		p.receiveChecksum(ctx, from, m)
	case Digest:
		p.receiveDigest(ctx, from, m)
	case message.CompareRequest:
		p.receiveCompareRequest(ctx, m)
	case journal.Saved:
		p.input.Saved = m.Number
		p.removeOldSnapshots(ctx, m.Number)
	case journal.Loaded:
		p.entriesLoaded(ctx, m)
	case snapshot.Written:
		p.pieceWritten(ctx, m)
	case snapshot.Damaged:
		p.snapshotDamaged(ctx, m)
	case snapshot.Fetched:
		p.fetched(ctx, m)
	case snapshot.Progress:
		p.catchUp.noteProgress(ctx.Now(), m)
	case DropBacklog:
		p.dropBacklog(m)
	case timerFired:
		p.timer.cancel = nil
	}
}

// rand returns a random number in [0, n).
func (p *Peer) rand(n int) int {
	high, _ := bits.Mul64(p.ctx.Rand(), uint64(n))
	return int(high)
}

// Flush lets the replica take one step and carries out the step's output. The order matters: no command is answered
// before it is applied. Nothing here waits for the disk, because the replica itself holds back whatever depends on it.
func (p *Peer) Flush(ctx actors.Context) {
	if !p.running() {
		return
	}
	defer p.containPanic(ctx)
	p.resumeCommands(ctx)
	p.handOverIfHeld(ctx)
	p.handOverIfCompacting(ctx)
	p.handOverIfLoadStalls(ctx)
	p.endOverdueCommands(ctx)
	p.proposeTurns(ctx)
	p.submitReads()
	out := p.step(ctx)
	if out.Removed != nil {
		p.send(ctx, out.Messages)
		p.removeReplica(ctx, *out.Removed)
		return
	}
	if out.Marks != 0 {
		markReplica(ctx, out.Marks)
	}
	p.tellJournal(ctx) // before a snapshot lets the journal drop entries
	if s := &out.Save; s.Number > 0 {
		ctx.Send(p.config.Journal, journal.Append{Group: p.config.Group, Save: *s})
		p.config.State.Vote, p.config.State.Floor = s.Vote, s.Floor
		if s.Snapshot.Index > 0 {
			p.snapshots.truncation = truncationPoint{s.Number, s.Snapshot}
		}
	}
	p.send(ctx, out.Messages)
	p.install(ctx, &out.Restored)
	p.maybeRebuild(ctx)
	p.apply(ctx, out.Committed)
	if !p.running() {
		return // the state machine has diverged
	}
	p.startRecording(ctx)
	if len(p.commands.proposed) > 0 {
		p.trackAccepted(ctx, out.Accepted, out.LogFull)
	}
	if a := &p.admin; a.change != nil || a.transfer != nil {
		p.respondAdmin(ctx, out.Change)
	}
	p.abandonCommands(ctx)
	if p.input.Now >= p.slowReplies.deadline() {
		p.slowReplies.Notify(ctx, p.status.Leader, p.downloads)
	}
	if len(p.downloads) > 0 {
		p.expireDownloads(ctx)
	}
	p.releaseSessionReads(ctx, out.Closed)
	p.pollLinks(ctx)
	p.serveReads(ctx, out.Reads)
	p.serveUnlocked(ctx)
	p.refuseUnconfirmedReads(ctx, out.Refused)
	waitEnds := p.endWaits(ctx)
	p.notifyOfJob(ctx)
	p.fetch(ctx, out.Fetch)
	p.trackCatchUp(ctx)
	if out.Capture && p.snapshots.capturing == nil {
		p.snapshots.requested = true
	}
	p.maybeCapture(ctx)
	nextPiece := p.resumeCapture(ctx)
	p.loadBacklog(ctx)
	p.limitMemory(ctx)
	p.limitKept()
	p.reportGrowth(ctx)
	p.reportLogSize(ctx)
	p.notifyOwner(ctx)
	workDue := min(p.reportWork(ctx), p.requestPermit(ctx))
	comparisonDue := p.advanceComparison(ctx) // before the other ticks, which may never pause
	nextTick := min(p.manageEviction(ctx), p.maybeTick(ctx))
	p.scheduleTurn(ctx, out.More)
	nextCall := p.callWaiters(ctx)
	logReadersEnd := p.readers.expire(p.input.Now)
	p.tellJournal(ctx)
	nextNotice := min(p.notifyClients(ctx), p.slowReplies.deadline())
	p.reportLogMemory(ctx)
	p.meterWaits(p.input.Now)
	p.timer.set(ctx, min(
		p.replica.Deadline(), waitEnds, nextNotice, nextTick, nextCall,
		p.linkDeadline(), p.downloads.deadline(), workDue, logReadersEnd, nextPiece, comparisonDue,
	))
}

// step passes the collected input to the replica, and returns the replica's output.
func (p *Peer) step(ctx actors.Context) *raft.Output {
	p.input.Now, p.input.Wall = ctx.Now(), raft.StampOf(ctx.Wall())
	if len(p.input.Proposals) > 0 {
		first := &p.input.Proposals[0]
		first.After = max(first.After, p.machine.RoomAfter())
	}
	p.input.Busy = len(p.backlog.entries) > 0 || p.backlog.yielding || !p.hasState()
	if len(p.space.limits.Full) > 0 && p.input.Now >= p.space.lean.due {
		p.chooseLean(ctx)
	}
	role, leading := p.status.Role, p.leadingTerm()
	p.ctx = ctx
	out := p.replica.Step(&p.input)
	p.ctx = nil
	p.replica.FillStatus(&p.status)
	p.memory.log, p.memory.proposed = p.replica.LogMemory(), 0
	if p.status.Role != role {
		p.dropOutdated()
	}
	if p.leadingTerm() != leading {
		p.closeWaitlist(ctx)
		p.leadingSince, p.notices.entries = p.input.Now, nil
		p.lags = followerLags{}
		p.calls.setLeading(p.leadingTerm() != 0, p.machine.Calls(), p.input.Now)
	}
	p.checkLags()
	p.memberTable.current = false
	resetInput(&p.input)
	return out
}

// resetInput empties the input for the next turn. Fields that describe a lasting state are kept, and slices keep their
// capacity. The snapshot fields are large and rarely set, so they are cleared only when they are set.
func resetInput(in *raft.Input) {
	if in.Captured.Index > 0 {
		in.Captured, in.CapturedBytes = raft.Snapshot{}, 0
	}
	if in.Installed.Index > 0 {
		in.Installed = raft.Snapshot{}
	}
	in.Messages, in.Proposals, in.Reads = reuse(in.Messages), reuse(in.Proposals), reuse(in.Reads)
	in.NoOp, in.Close, in.Change, in.Transfer, in.Liveness, in.Ended = false, 0, nil, raft.None, nil, nil
	in.FollowerReads, in.ReadDirectly = reuse(in.FollowerReads), false
}

// maxReused is the capacity of the longest list that is kept for the next turn.
const maxReused = 1 << 8

// reuse empties a list, and clears its elements so that they can be garbage collected.
func reuse[T any](list []T) []T {
	if cap(list) > maxReused {
		return nil
	}
	clear(list)
	return list[:0]
}

// A timer wakes a peer when its replica has work to do although no message has arrived. Every heartbeat postpones a
// follower's deadline. The timer is not reset then. Instead, it fires early and is set to the current deadline.
type timer struct {
	at     time.Duration
	cancel func() // nil unless the timer is set
}

// timerFired is the message that a peer sends itself when its timer is due.
type timerFired struct{}

// set makes the timer fire at the deadline or earlier. If the deadline is [raft.Never], it cancels the timer.
func (t *timer) set(ctx actors.Context, deadline time.Duration) {
	if t.cancel != nil {
		if t.at <= deadline && deadline != raft.Never {
			return
		}
		t.cancel()
		t.cancel = nil
	}
	if deadline != raft.Never {
		t.at = deadline
		t.cancel = ctx.After(max(deadline-ctx.Now(), 0), timerFired{})
	}
}

// leadingTerm returns the term in which the replica leads, or zero if it does not lead.
func (p *Peer) leadingTerm() raft.Term {
	if p.status.Role == raft.Leader {
		return p.status.Vote.Term
	}
	return 0
}

// assert panics if an invariant is broken, because continuing could violate a guarantee.
func assert(ok bool, format string, args ...any) {
	if !ok {
		broken(format, args...)
	}
}

// broken panics because of a broken invariant. Checks that run for each entry call it directly, because the arguments of
// assert are allocated even if the check passes.
func broken(format string, args ...any) {
	panic(brokenInvariant("peer: " + fmt.Sprintf(format, args...)))
}
