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
	exited    []raft.ID      // the nodes whose waiters the next step drops
	held      heldReplies
	downloads Downloads
	mirrors   *mirrorTable // nil unless the replica leads and mirrors follow it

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
	outage       outage

	applied      raft.Index // the newest entry that the state machine holds
	appliedStamp raft.Stamp // the stamp of that entry
	applying     raft.Index // the entry that the state machine is running in this call, or zero
	snapshots    snapshotState
	capture      captureState
	restore      restore
	catchUp      catchUpState
	checksums    checksums
	comparison   comparison
	dispute      dispute
	adoption     adoption
	commitSave   commitSave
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
	p.comparison.schedule, p.comparison.witness = newComparisonSchedule(&c), c.Raft.ID
	p.dispute.opponents, p.comparison.differs = c.Opponents, len(c.Opponents) > 0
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
	p.limitMirrors()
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
		p.held.endFeedHold(ctx, m, &p.downloads)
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
		p.limitMirrors()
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
		p.hastenDispute(ctx.Now())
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
		if (len(m.Entries) == 0 || p.hasMemoryForEntries(ctx)) && p.admitEntries(ctx, from, m) {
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
		p.dropWaitersOf(m)
	case Checksum:
		p.receiveChecksum(ctx, from, m)
	case Digest:
		p.receiveDigest(ctx, from, m)
	case message.CompareRequest:
		p.receiveCompareRequest(ctx, m)
	case message.RebuildRequest:
		p.receiveRebuildRequest(ctx, from, m)
	case actors.FileSealed:
		if m.Err != nil {
			ctx.Log().Error("cannot record a dispute, so a restart would end it until the next comparison", p.config.Label, "error", m.Err)
		}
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
