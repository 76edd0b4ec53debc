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

// The journal takes every command that a peer takes; the compiler checks it.
const _ uint = journal.MaxDataBytes - MaxBodyBytes

// A Config describes a peer.
type Config struct {
	Group raft.GroupID
	Raft  raft.Config
	// State is what the journal recovered for this group: the zero State if nothing.
	State raft.State
	// Waited is for how long the process had run when the peer was spawned, if State is from an
	// earlier process. It counts towards the vote lease after a restart.
	Waited    time.Duration
	Journal   actors.Ref
	Snapshots actors.Ref
	// Feed is sent the events of an [Emitting] state machine.
	Feed actors.Ref
	// Owner is sent [LeaderInfo], [ClockOffset], [LogSize], [MemoryUse] and [Removed].
	Owner actors.Ref
	// Unmet are the nodes that have not recorded yet that this node runs a new process.
	// Their replicas are sent nothing, so that they cannot rely on promises that the disk
	// of the earlier process may have lost. A [NodeLiveness] brings a shorter list. The
	// list is shared and never changed.
	Unmet []actors.NodeID
	// Members are the nodes of the cluster, sorted. Any other node is unmet, unless the list is nil.
	Members []actors.NodeID
	// MovedTo is as in [raft.Input].
	MovedTo []raft.ID
	// Label names the group in logs; if zero, by its number.
	Label slog.Attr
	// Machine is new and empty.
	Machine StateMachine
	// MaxPending limits the requests that wait for their answer. Further ones are
	// answered Overloaded.
	MaxPending int
	// SnapshotBytes is the least that is applied between two snapshots.
	SnapshotBytes int
	// PieceBytes is about how long a piece of a snapshot is: if zero,
	// [snapshot.PieceBytes].
	PieceBytes int
	// MemoryStep is by how much the memory of the state machine changes before the owner is told; zero: it
	// never is. Full is as of the last [FullNodes].
	MemoryStep int
	Full       FullNodes
	// OnLongJob, unless nil, is called in each turn of a [Job] that has lasted for a while. It must not block.
	OnLongJob func()
}

// MemoryUse tells the owner of a peer the [Metered.MemoryBytes] of its state machine.
type MemoryUse struct {
	Group raft.GroupID
	Bytes int
}

// FullNodes tells a peer which nodes have reached their limit of memory. The list is shared and never changed.
type FullNodes []actors.NodeID

// LeaderInfo tells the owner of a peer which replica leads the group as far as the peer
// knows, in which term, and which replicas vote. Leader is raft.None during an election;
// Voters is empty while the peer knows nothing of its group.
type LeaderInfo struct {
	Group  raft.GroupID
	Leader raft.ID
	Term   raft.Term
	Voters []raft.ID
}

// ClockOffset tells the owner of a peer how far the time of day is ahead of the monotonic
// clock of their node, according to the leader of a group. The wall clock of this machine
// may show something else.
type ClockOffset struct{ Ahead time.Duration }

// NodeLiveness tells the peers of a node that another node fell silent, is heard again, or
// runs a new process. It comes from their own node. A node that was never mentioned counts
// as heard.
type NodeLiveness struct {
	Node actors.NodeID
	// Silent says that nothing has been heard of Node for an election timeout.
	Silent bool
	// Unmet takes the place of [Config.Unmet].
	Unmet []actors.NodeID
}

// NodeEnded is a hint that the process of another node has ended, as in [raft.Input]. A node passes it
// on to its peers.
type NodeEnded struct{ Node actors.NodeID }

// MapChanged comes from the node of a peer, and takes the place of these fields of its [Config].
type MapChanged struct {
	Members, Unmet []actors.NodeID
	MovedTo        []raft.ID
}

// A Peer is the actor that drives one replica. Create one with [New].
type Peer struct {
	config         Config
	replica        *raft.Replica // nil until the state machine is restored
	status         raft.Status   // of the replica, since its last step
	machine        StateMachine
	capabilities                   // of the machine
	ctx            actors.Context  // during a call of the replica, for random numbers
	startedAt      time.Duration   // what the replica promised before a restart is older
	stopReason     string          // why the replica takes no part any more; empty if it does
	reportedDamage bool            // the log says that the replica is damaged, and not yet that it is repaired
	tombstone      *raft.Tombstone // of a replica that was removed, or nil

	input raft.Input // collected for the next step

	// These hold the requests and replies that wait: see the package comment.
	reads     readTable
	commands  commandTable
	admin     adminRequests
	waitlist  *waitlist.List // nil unless the replica leads and has received a blocking command
	held      heldReplies
	downloads Downloads

	outbox   outbox
	backlog  backlog
	expiry   expiry
	locks    lockStatus
	sessions sessionReads
	feed     feedState
	readers  logReaders
	space    spaceState

	leadingSince time.Duration

	applied      raft.Index // the newest entry that the state machine holds
	appliedStamp raft.Stamp // of that entry
	snapshots    snapshotState
	checksums    checksums
	leaderInfo   LeaderInfo  // as last sent to the owner
	clockOffset  ClockOffset // likewise
	memoryBytes  int         // likewise
	timer        timer
	ignored      uint64 // messages that no replica of the group sends
}

// New returns a peer that begins when it is started.
func New(c Config) *Peer {
	assert(c.Group != 0, "no group")
	assert(c.MaxPending > 0, "group %d: no request may wait", c.Group)
	assert(c.SnapshotBytes > 0, "group %d: snapshots without end", c.Group)
	c.PieceBytes = cmp.Or(c.PieceBytes, snapshot.PieceBytes)
	if c.Label.Equal(slog.Attr{}) {
		c.Label = slog.Uint64("group", uint64(c.Group))
	}
	p := &Peer{
		config: c, reads: readTable{byNumber: map[uint64]*read{}},
		leaderInfo: LeaderInfo{Group: c.Group, Voters: slices.Sorted(slices.Values(c.Raft.Voters))},
		outbox:     outbox{members: c.Members, unmet: c.Unmet},
		input:      raft.Input{MovedTo: c.MovedTo},
	}
	p.setMachine(c.Machine)
	return p
}

func (p *Peer) setMachine(m StateMachine) {
	p.cancelJob()
	p.machine, p.backlog.entries = m, nil
	p.capabilities = capabilitiesOf(m)
	if p.expiring != nil {
		p.input.WithTime = p.expiring.WithTime
	}
}

// Receive collects what happens in a turn; [Peer.Flush] acts on it.
func (p *Peer) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) { // these count while a snapshot is restored and after a stop, too
	case actors.Started:
		p.start(ctx)
		return
	case message.StatusRequest:
		ctx.Send(from, p.statusResponse(ctx.Now()))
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
		p.removalDurable(ctx)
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
	case FullNodes:
		p.config.Full = m
		return
	case DiskLimits, SpaceAnswer, snapshot.RemovalsDone:
		p.receiveSpace(ctx, m)
		return
	case MapChanged:
		p.outbox.members, p.outbox.unmet, p.input.MovedTo = m.Members, m.Unmet, m.MovedTo
		return
	case NodeLiveness:
		p.releaseHeld(ctx, m.Unmet)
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
		if p.admitEntries(ctx, from, m) {
			p.receiveRaft(ctx, from, m)
		}
	case message.Request:
		c := client{ReturnAddress: message.ReturnAddressOf(from, &m)}
		switch {
		case message.Relay(ctx, from, &m, p.status.Leader):
		case m.Download != 0:
			p.nextPiece(ctx, m, c)
		case m.LogFrom != 0:
			p.sendLog(ctx, m.LogFrom, c)
		case m.Wait != nil:
			p.receiveWait(ctx, m, c)
		default:
			p.receiveRequest(ctx, m, c)
		}
	case message.ChangeRequest:
		p.receiveChangeRequest(ctx, m, clientAt(from, m.ID))
	case message.TransferRequest:
		p.receiveTransferRequest(ctx, m, clientAt(from, m.ID))
	case NodeEnded:
		p.input.Ended = append(p.input.Ended, raft.ID(m.Node))
	case Checksum:
		p.receiveChecksum(ctx, from, m)
	case journal.Saved:
		p.input.Saved = m.Number
		p.removeOldSnapshots(ctx, m.Number)
	case snapshot.Written:
		p.pieceWritten(ctx, m)
	case snapshot.Damaged:
		p.snapshotDamaged(ctx, m)
	case snapshot.Fetched:
		p.fetched(ctx, m)
	case timerFired:
		p.timer.cancel = nil
	}
}

// start restores the state machine from the snapshot that the journal names. Without one
// the replica begins at once.
func (p *Peer) start(ctx actors.Context) {
	p.startedAt = ctx.Now() - p.config.Waited
	if s := p.config.State.Snapshot; s.Index > 0 {
		p.beginRestore(ctx, s)
		return
	}
	p.startReplica(ctx)
}

// startReplica creates the replica once the state machine holds its snapshot. It counts as
// having waited for a leader since Peer.startedAt, however long the snapshot took:
// what it promised to a leader, it promised before that.
func (p *Peer) startReplica(ctx actors.Context) {
	s := p.config.State
	if s.Snapshot.Index > 0 { // a crash may have left older ones
		ctx.Send(p.config.Snapshots, snapshot.Keep{Group: p.config.Group, Index: s.Snapshot.Index, Term: s.Snapshot.Term})
	}
	p.reportedDamage = s.Damaged
	if s.Damaged {
		ctx.Mark(markBeginsDamaged)
		ctx.Log().Error("replica data on disk is corrupt or missing; the replica cannot vote until it has been repaired",
			p.config.Label)
	}
	p.ctx = ctx
	p.replica = raft.New(p.config.Raft, s, p.startedAt, p.rand)
	p.ctx = nil
	p.status = p.replica.Status()
	p.config.State = raft.State{} // the replica owns it now
}

// rand returns a random number in [0, n).
func (p *Peer) rand(n int) int {
	high, _ := bits.Mul64(p.ctx.Rand(), uint64(n))
	return int(high)
}

// Flush lets the replica take one step and does what the step asks for. The order counts:
// nothing is answered before it is applied. Nothing here waits for the disk, because the
// replica itself holds back what depends on it.
func (p *Peer) Flush(ctx actors.Context) {
	if !p.running() {
		return
	}
	if p.mayProposeAgain() {
		p.proposeAgain(ctx)
	}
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
	if s := &out.Save; s.Number > 0 {
		ctx.Send(p.config.Journal, journal.Append{Group: p.config.Group, Save: *s})
		if s.Snapshot.Index > 0 {
			p.snapshots.truncation = truncationPoint{s.Number, s.Snapshot}
		}
	}
	p.send(ctx, out.Messages)
	p.install(ctx, &out.Restored)
	p.apply(ctx, out.Committed)
	if !p.running() {
		return // the state machine has diverged
	}
	p.startRecording(ctx)
	if out.Accepted.Count > 0 || len(p.commands.proposed) > 0 {
		p.trackAccepted(ctx, out.Accepted)
	}
	if a := &p.admin; a.change != nil || a.transfer != nil {
		p.respondAdmin(ctx, out.Change)
	}
	p.abandonCommands(ctx)
	if len(p.downloads) > 0 {
		p.downloads.Expire(p.input.Now)
	}
	p.releaseSessionReads(ctx, out.Closed)
	p.serveReads(ctx, out.Reads)
	p.serveUnlocked(ctx)
	p.refuseUnconfirmedReads(ctx, out.Refused)
	lockWaitEnds := p.endLockWaits(ctx)
	p.sendNotices(ctx)
	p.fetch(ctx, out.Fetch)
	p.maybeCapture(ctx)
	p.reportLogSize(ctx)
	p.notifyOwner(ctx)
	p.scheduleTurn(ctx, out.More)
	p.timer.set(ctx, min(p.replica.Deadline(), p.maybeTick(ctx), p.callWaiters(ctx), p.downloads.deadline(), lockWaitEnds, p.readers.expire(p.input.Now)))
}

// step hands the collected input to the replica.
func (p *Peer) step(ctx actors.Context) *raft.Output {
	p.input.Now, p.input.Wall = ctx.Now(), raft.StampOf(ctx.Wall())
	if len(p.input.Proposals) > 0 {
		first := &p.input.Proposals[0]
		first.After = max(first.After, p.limited.RoomAfter())
	}
	p.input.Busy = len(p.backlog.entries) > 0 || p.backlog.yielding
	role, leading := p.status.Role, p.leadingTerm()
	p.ctx = ctx
	out := p.replica.Step(&p.input)
	p.ctx = nil
	p.replica.FillStatus(&p.status)
	if p.status.Role != role {
		p.dropOutdated()
	}
	if p.leadingTerm() != leading {
		p.closeWaitlist(ctx)
		p.leadingSince = p.input.Now
	}
	resetInput(&p.input)
	return out
}

// resetInput empties in for the next turn. What tells a state stays, and lists keep their memory.
// Snapshots are large and rare, so they are only cleared where there is one.
func resetInput(in *raft.Input) {
	if in.Captured.Index > 0 {
		in.Captured = raft.Snapshot{}
	}
	if in.Installed.Index > 0 {
		in.Installed = raft.Snapshot{}
	}
	in.Messages, in.Proposals, in.Reads = reuse(in.Messages), reuse(in.Proposals), reuse(in.Reads)
	in.NoOp, in.Close, in.Change, in.Transfer, in.Liveness, in.Ended = false, 0, nil, raft.None, nil, nil
	in.ReadDirectly = false
}

// maxReused is the capacity of the longest list that is kept for the next turn.
const maxReused = 1 << 8

// reuse returns the list emptied, with nothing left of what it held.
func reuse[T any](list []T) []T {
	if cap(list) > maxReused {
		return nil
	}
	clear(list)
	return list[:0]
}

// clockTolerance is how far the clock offset may move before the owner is told.
const clockTolerance = 10 * time.Second

// notifyOwner tells the owner of another leader, other voters, another clock offset or what the state
// machine publishes or takes of memory, and logs that a damaged replica has been repaired.
func (p *Peer) notifyOwner(ctx actors.Context) {
	if news := p.publisher.Publish(); news != nil {
		ctx.Send(p.config.Owner, news)
	}
	if p.config.MemoryStep > 0 {
		if n := p.metered.MemoryBytes(); max(n-p.memoryBytes, p.memoryBytes-n) >= p.config.MemoryStep {
			p.memoryBytes = n
			ctx.Send(p.config.Owner, MemoryUse{p.config.Group, n})
		}
	}
	s := &p.status
	if s.ClockOffset != 0 && (s.ClockOffset-p.clockOffset.Ahead).Abs() > clockTolerance {
		p.clockOffset.Ahead = s.ClockOffset
		ctx.Send(p.config.Owner, p.clockOffset)
	}
	if p.reportedDamage && !s.Damaged {
		p.reportedDamage = false
		ctx.Log().Warn("replica has been repaired and can vote again", p.config.Label)
	}
	sameLeader := s.Leader == p.leaderInfo.Leader && (s.Leader == raft.None || s.Vote.Term == p.leaderInfo.Term)
	if !sameLeader || !slices.Equal(s.Configuration.Voters, p.leaderInfo.Voters) {
		p.leaderInfo = LeaderInfo{Group: p.config.Group, Leader: s.Leader, Term: s.Vote.Term, Voters: s.Configuration.Voters}
		ctx.Send(p.config.Owner, p.leaderInfo)
	}
}

// A timer wakes a peer when its replica has something to do though nothing happened. A
// follower's deadline moves away with every heartbeat; the timer is left alone then, and
// set to the deadline of the moment when it fires.
type timer struct {
	at     time.Duration
	cancel func() // nil unless the timer is set
}

// timerFired is what a peer sends itself when its timer is due.
type timerFired struct{}

// set makes the timer fire at the deadline or earlier, and not at all without a deadline.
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

// leadingTerm is the term that the replica leads, or zero.
func (p *Peer) leadingTerm() raft.Term {
	if p.status.Role == raft.Leader {
		return p.status.Vote.Term
	}
	return 0
}

// running reports whether the replica takes part in its group: not while its snapshot is
// being restored, nor after it was stopped.
func (p *Peer) running() bool { return p.replica != nil && p.stopReason == "" }

// stop ends the replica until its process is started again: its state is neither shown
// nor sent to others, who elect another leader.
func (p *Peer) stop(ctx actors.Context, why string) {
	ctx.Log().Error("replica stopped", p.config.Label, "why", why)
	p.shutDown(ctx, why)
}

func (p *Peer) shutDown(ctx actors.Context, why string) {
	p.stopReason = why
	p.abortCapture(ctx)
	p.cancelJob()
	p.snapshots.restoring, p.downloads, p.readers.dropped = nil, nil, nil
	p.input = raft.Input{}
	p.closeWaitlist(ctx)
	p.endLockWaits(ctx)
	p.failPending(ctx)
	p.wakeOthers(ctx)
	if p.leaderInfo.Leader != raft.None {
		p.leaderInfo.Leader = raft.None
		ctx.Send(p.config.Owner, p.leaderInfo)
	}
}

// wakeOthers ends the quiescence of a group whose leader has stopped. The followers rely on
// the leader's node, which still sends heartbeats. The refused vote that they are sent means
// no more than that this replica votes for none of them.
func (p *Peer) wakeOthers(ctx actors.Context) {
	if p.status.Role != raft.Leader {
		return
	}
	for _, id := range p.status.Configuration.Members() {
		if self := p.config.Raft.ID; id != self {
			p.send(ctx, []raft.Message{{Kind: raft.RefuseVote, From: self, To: id, Term: p.status.Vote.Term}})
		}
	}
}

// statusResponse describes the replica. One that takes no part in its group has no role and
// no leader, whatever it had last.
func (p *Peer) statusResponse(now time.Duration) message.Status {
	s := message.Status{Group: p.config.Group, Raft: raft.Status{ID: p.config.Raft.ID}, Stopped: p.stopReason}
	if p.replica != nil {
		s.Raft, s.Summary = p.status, p.machine.Summary()
		s.Raft.Refused += p.ignored
		s.SessionReads, s.Locks = p.sessions.counts, p.locks.status(now)
		s.Raft.Delivered -= raft.Index(len(p.backlog.entries))
	}
	switch {
	case p.stopReason != "":
		s.Raft.Role, s.Raft.Leader, s.Raft.TransferTarget = 0, raft.None, raft.None
	case p.replica == nil:
		s.Stopped = message.Restoring
	}
	return s
}

// assert panics unless ok: to go on would be to break a promise.
func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("peer: " + fmt.Sprintf(format, args...))
	}
}
