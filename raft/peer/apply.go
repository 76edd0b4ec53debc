package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// turnEffort is the [Metered.Effort] after which a turn starts no further entry. Each queue of reads has the same
// limit.
const turnEffort = 5 * time.Millisecond

// backgroundPause is the shortest pause between two pieces of a snapshot or of mass expiry.
const backgroundPause = time.Millisecond

// A backlog is the work that earlier turns have left unfinished. The replica delivers no more entries until the entries
// in the backlog are applied.
type backlog struct {
	entries []raft.Entry
	job     runningJob
	// yielding says that a turn has left committed entries, which wait for the [nextTurn]. If every batch of messages
	// applied more of them, a busy mailbox would drain so slowly that heartbeats waited in it for seconds.
	yielding bool
}

// hasWork reports whether another turn would apply an entry, continue a job or run a read.
func (p *Peer) hasWork() bool {
	mayRead := p.reads.waiting(forBacklog) || (p.reads.waiting(forSlowTurn) && !p.downloadsFull())
	return len(p.backlog.entries) > 0 || p.backlog.job.Job != nil || mayRead || p.mayRunHeavyRead()
}

// nextTurn is a message that a peer sends itself while it has more work than fits into a turn. It comes from a timer,
// behind all messages that have arrived meanwhile, so that the node's other replicas and its network get their turns.
type nextTurn struct{}

// scheduleTurn sends a nextTurn if work is left. The argument more says that the replica has withheld committed
// entries.
func (p *Peer) scheduleTurn(ctx actors.Context, more bool) {
	b := &p.backlog
	if b.yielding { // a nextTurn is already scheduled
		return
	}
	waits := len(b.entries) > 0 && b.job.Job == nil && p.mustWait(b.entries[0]) // for a message, which causes a turn
	waits = waits || p.awaitsPermit()
	b.yielding = !waits && b.job.Job == nil && (more || len(b.entries) > 0)
	mayDeliver := (more || p.input.Busy) && p.hasState()
	hasInput := p.reads.waiting(forLeadership) || p.mayResumeAny(ctx.Now())
	if (!waits && (mayDeliver || p.hasWork())) || hasInput {
		ctx.After(0, nextTurn{})
	}
}

// mustWait reports whether an entry cannot be started before its data is loaded, or before the snapshot has advanced.
func (p *Peer) mustWait(e raft.Entry) bool { return e.IsReleased() || p.captureFallsBehind() }

// apply applies the backlog's entries or the newly committed entries, and answers their clients. It stops at an entry
// whose checksum shows that the state machine has diverged.
func (p *Peer) apply(ctx actors.Context, committed []raft.Entry) {
	if p.backlog.yielding || p.backlog.job.read != nil { // a running read needs the state unchanged
		p.backlog.entries = append(p.backlog.entries, committed...)
		return
	}
	if len(p.backlog.entries) > 0 {
		committed, p.backlog.entries = p.backlog.entries, nil
	}
	if len(committed) == 0 {
		return
	}
	enough := p.machine.Effort() + turnEffort
	for i, e := range committed {
		if p.machine.Effort() >= enough || p.backlog.job.read != nil || (p.backlog.job.Job == nil && p.mustWait(e)) {
			p.backlog.entries = slices.Clone(committed[i:])
			break
		}
		if e.Index != p.applied+1 {
			broken("entry %d was delivered after entry %d", e.Index, p.applied)
		}
		p.applying = e.Index
		result, done := p.applyEntry(e)
		p.applying = 0
		if !done {
			p.backlog.entries = slices.Clone(committed[i:])
			break
		}
		p.applied, p.appliedStamp = e.Index, e.Stamp
		p.snapshots.appliedBytes += len(e.Data) + entryOverhead
		if e.Kind != raft.Command {
			result = nil
		}
		p.takeChecksum(ctx, e.Index)
		if !p.running() {
			return
		}
		if e.Kind == raft.Command && p.machine.BeginsComparison(e.Data) {
			p.beginComparison(ctx, &e)
		}
		p.trackUpload(&e)
		holdForFeed := p.emit(ctx, e, result)
		if e.Kind == raft.Command {
			p.noteExcess(result)
		}
		p.completeCommand(ctx, e, result, holdForFeed)
		if p.waitlist != nil {
			// The reply to a command serves the waiters that the command woke. A step's reply does not, and an earlier
			// leader's entry has no reply.
			p.waitlist.Applied()
		}
		p.serveUnlocked(ctx)
		p.reportMemory(ctx) // the turn may end in the middle of the next entry
	}
	p.snapshots.countedWork = p.machine.Work()
	p.reportMachine(ctx)
}

// reportMachine passes on the state machine's marks, and logs its bugs.
func (p *Peer) reportMachine(ctx actors.Context) {
	markMachine(ctx, p.machine)
	if err := p.machine.Bug(); err != nil {
		ctx.Log().Error("a command failed because of a bug and was rolled back; please report this", p.config.Label, "error", err)
	}
}
