package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// Flush completes a turn. [Peer.Receive] has collected the turn's messages in the replica's input. Flush lets the replica
// take one step on that input, and carries out the step's output:
//
//  1. completeInput adds the requests that can stop waiting. It comes first, so that they need no further turn.
//  2. step runs the Raft algorithm, which performs no I/O.
//  3. saveAndSend passes new entries and votes to the journal, and messages to the other replicas. It does not wait for
//     the disk, because the replica holds back whatever depends on a save until the journal has confirmed that save.
//  4. applyCommitted runs the committed entries on the state machine, and answers their clients.
//  5. settleCommands records which commands have entered the log, and fails those that cannot get a result here. It
//     follows applyCommitted, so that a command that commits as the leadership ends still gets its result.
//  6. settleReads answers reads. It follows applyCommitted too, because a read must see the entries of its step.
//  7. maintain does the work for which no client has asked. It needs the applied state for snapshots, and it may drop
//     the data of entries that phases 3 and 4 use.
//  8. endTurn arranges the next turn. It comes last, because the other phases leave work and deadlines.
//
// A write therefore takes several turns on its leader. The first turn appends its entry, and sends it to the journal and
// the followers. Their confirmations cause further turns. The turn in which the entry is durable both here and on a
// majority applies it, and answers the client.
func (p *Peer) Flush(ctx actors.Context) {
	if !p.running() {
		return
	}
	defer p.containPanic(ctx)
	p.completeInput(ctx)
	out := p.step(ctx)
	if out.Conflict != 0 {
		p.quarantine(ctx, Quarantine{Entry: out.Conflict, Conflict: true})
		return
	}
	if out.Removed != nil {
		p.send(ctx, out.Messages)
		p.removeReplica(ctx, *out.Removed)
		return
	}
	if out.Marks != 0 {
		markReplica(ctx, out.Marks)
	}
	p.saveAndSend(ctx, out)
	p.applyCommitted(ctx, out)
	if !p.running() {
		return // the state machine has diverged
	}
	p.settleCommands(ctx, out)
	waitsDue := p.settleReads(ctx, out)
	maintenanceDue := p.maintain(ctx, out)
	p.endTurn(ctx, out.More, min(waitsDue, maintenanceDue))
}

// completeInput adds waiting commands and reads to the input, and a leadership transfer if this leader holds them up.
func (p *Peer) completeInput(ctx actors.Context) {
	p.resumeCommands(ctx) // first, so that only commands at a closed gate cause a transfer or time out
	p.handOverIfHeld(ctx)
	p.handOverIfCompacting(ctx)
	p.handOverIfLoadStalls(ctx)
	p.endOverdueCommands(ctx)
	p.proposeTurns(ctx)
	p.submitReads() // last, because proposeTurns may add reads
}

// step passes the collected input to the replica, and returns the replica's output.
func (p *Peer) step(ctx actors.Context) *raft.Output {
	p.input.Now, p.input.Wall = ctx.Now(), raft.StampOf(ctx.Wall())
	if p.input.Now >= p.nextAnnouncement() {
		p.input.Announce, p.sessions.announcedAt = true, p.input.Now
	}
	if len(p.input.Proposals) > 0 {
		first := &p.input.Proposals[0]
		first.After = max(first.After, p.machine.RoomAfter())
		if p.features.expiring {
			p.input.Due = p.machine.Due()
		}
	}
	p.input.Busy = len(p.backlog.entries) > 0 || p.backlog.yielding || !p.hasState()
	p.input.Distrusted, p.input.SaveCommit = p.adoption.source != raft.None, p.commitSave.isDue(p.input.Now)
	if len(p.space.limits.Full) > 0 && p.input.Now >= p.space.lean.due {
		p.chooseLean(ctx)
	}
	role, leading := p.status.Role, p.leadingTerm()
	p.ctx = ctx
	out := p.replica.Step(&p.input)
	p.ctx = nil
	commit := p.status.Commit
	p.replica.FillStatus(&p.status)
	p.outage.note(p.input.Now, p.status.Commit != commit, p.status.Leader != raft.None)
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

// saveAndSend passes the step's changes to the journal, and its messages to the other replicas.
func (p *Peer) saveAndSend(ctx actors.Context, out *raft.Output) {
	p.tellJournal(ctx) // before a snapshot lets the journal drop entries
	if s := &out.Save; s.Number > 0 {
		ctx.Send(p.config.Journal, journal.Append{Group: p.config.Group, Save: *s})
		p.config.State.Vote, p.config.State.Floor = s.Vote, s.Floor
		if s.Snapshot.Index > 0 {
			p.snapshots.truncation = truncationPoint{s.Number, s.Snapshot}
		}
	}
	p.send(ctx, out.Messages)
}

// applyCommitted brings the state machine up to date. A fetched snapshot comes first, because the committed entries
// continue it. If the replica has not installed that snapshot, a state that was dropped for it has to be rebuilt.
func (p *Peer) applyCommitted(ctx actors.Context, out *raft.Output) {
	p.install(ctx, &out.Restored)
	p.maybeRebuild(ctx)
	p.apply(ctx, out.Committed)
	if p.running() {
		p.startRecording(ctx)
	}
}

// settleCommands handles what the step has done with the proposed commands and the admin requests. No command may be
// proposed between the step and this phase, because it would count as rejected.
func (p *Peer) settleCommands(ctx actors.Context, out *raft.Output) {
	if len(p.commands.proposed) > 0 {
		p.trackAccepted(ctx, out.Accepted, out.LogFull)
	}
	if a := &p.admin; a.change != nil || a.transfer != nil {
		p.respondAdmin(ctx, out.Change)
	}
	p.abandonCommands(ctx) // last, because a leader can accept a command and step down in the same step
}

// settleReads runs the reads that can run, and then ends the waits that cannot continue. It returns when the next
// waiting read or command is overdue.
func (p *Peer) settleReads(ctx actors.Context, out *raft.Output) (deadline time.Duration) {
	// A notice renews the download of a reply that is still moving. The other downloads expire, which frees memory for reads.
	if p.input.Now >= p.slowReplies.deadline() {
		p.slowReplies.Notify(ctx, p.status.Leader, p.downloads)
	}
	if len(p.downloads) > 0 {
		p.expireDownloads(ctx)
	}

	// The first two calls move reads into the queues that serveReads runs.
	holdDue := p.releaseSessionReads(ctx, out.Closed)
	p.pollLinks(ctx)
	p.serveReads(ctx, out.Reads)
	p.serveUnlocked(ctx)

	p.refuseUnconfirmedReads(ctx, out.Refused)
	deadline = min(holdDue, p.nextAnnouncement(), p.endWaits(ctx))
	p.notifyOfJob(ctx) // only the requests that still wait need a notice
	return deadline
}

// maintain advances snapshots, limits the log's memory, reports to the owner, and proposes the peer's own commands for the
// next step. It returns when any of these needs a turn.
func (p *Peer) maintain(ctx actors.Context, out *raft.Output) (deadline time.Duration) {
	p.fetch(ctx, out.Fetch)
	p.trackCatchUp(ctx) // its stage depends on the offer that fetch has recorded
	if out.Capture && p.capture.current == nil {
		p.capture.requested = true
	}
	p.maybeCapture(ctx)
	captureDue := p.resumeCapture(ctx)

	p.loadBacklog(ctx)
	p.limitMemory(ctx)
	p.limitKept() // the archive's entries get the memory that the log leaves

	p.reportGrowth(ctx)
	p.reportLogSize(ctx)
	p.notifyOwner(ctx)
	workDue := min(p.reportWork(ctx), p.requestPermit(ctx))

	// Only one of the peer's own commands is in flight at a time. A comparison goes first, because the others may never pause.
	comparisonDue := min(p.advanceComparison(ctx), p.advanceDispute(ctx), p.advanceAdoption(ctx, out))
	tickDue := min(p.manageEviction(ctx), p.maybeTick(ctx))
	return min(captureDue, workDue, comparisonDue, tickDue, p.planCommitSave(out))
}

// endTurn schedules a turn for the work that is left, sends the calls, notices and reports that are due, and sets the timer to
// the earliest deadline. The argument more says that the replica has withheld committed entries.
func (p *Peer) endTurn(ctx actors.Context, more bool, deadline time.Duration) {
	p.scheduleTurn(ctx, more)
	waitersDue := p.callWaiters(ctx)
	mirrorsDue := p.serveMirrors(ctx)
	readersDue := p.readers.expire(p.input.Now)
	p.tellJournal(ctx) // again, because limitMemory and the readers may have changed which entries are needed
	noticeDue := min(p.notifyClients(ctx), p.slowReplies.deadline())
	p.reportLogMemory(ctx)
	p.meterWaits(p.input.Now)
	deadline = min(deadline, waitersDue, mirrorsDue, readersDue, noticeDue)
	p.timer.set(ctx, min(deadline, p.replica.Deadline(), p.linkDeadline(), p.downloads.deadline()))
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
	in.FollowerReads, in.ReadDirectly, in.Announce = reuse(in.FollowerReads), false, false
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
