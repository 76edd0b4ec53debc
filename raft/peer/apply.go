package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// turnEffort is after how much [Metered.Effort] a turn begins no further entry, or no further query.
const turnEffort = 5 * time.Millisecond

// A backlog is what a turn has left of the output of the replica, which delivers no entries until those
// here are applied.
type backlog struct {
	entries []raft.Entry
	job     runningJob
	// yielding says that a turn has left committed entries, and that they wait for the [nextTurn]. If every run of
	// messages applied more of them, a busy mailbox would drain so slowly that heartbeats waited in it for seconds.
	yielding bool
}

// hasWork reports whether another turn would work off some of the backlog.
func (p *Peer) hasWork() bool {
	mayRead := p.reads.waiting(forBacklog) || (p.reads.waiting(forSlowTurn) && !p.downloads.full())
	return len(p.backlog.entries) > 0 || p.backlog.job.Job != nil || mayRead
}

// nextTurn is what a peer sends itself while it has more to do than fits into a turn. It comes from a
// timer, behind all that arrived meanwhile, so that the other replicas of a node and its network get their turns.
type nextTurn struct{}

// scheduleTurn sends a nextTurn if work is left. The replica may have withheld more committed entries.
func (p *Peer) scheduleTurn(ctx actors.Context, more bool) {
	b := &p.backlog
	if b.yielding { // one is on its way
		return
	}
	b.yielding = b.job.Job == nil && (more || len(b.entries) > 0)
	mayDeliver := more || p.input.Busy
	hasInput := p.reads.waiting(forLeadership) || p.mayProposeAgain()
	if mayDeliver || p.hasWork() || hasInput {
		ctx.After(0, nextTurn{})
	}
}

// What an entry, and an operation in it, count towards the next snapshot beside the data.
// It is about what takes as long to read and apply after a restart, so that a log of short
// entries is not slower to recover than one of long values.
const (
	entryOverhead     = 64
	operationOverhead = 128
)

// apply applies committed entries, or those of the backlog, and answers their clients. It stops at an entry
// whose checksum shows that the state machine has diverged.
func (p *Peer) apply(ctx actors.Context, committed []raft.Entry) {
	if p.backlog.yielding || p.backlog.job.read != nil { // a query needs the state as it is
		p.backlog.entries = append(p.backlog.entries, committed...)
		return
	}
	if len(p.backlog.entries) > 0 {
		committed, p.backlog.entries = p.backlog.entries, nil
	}
	if len(committed) == 0 {
		return
	}
	enough := p.metered.Effort() + turnEffort
	for i, e := range committed {
		if p.metered.Effort() >= enough || p.backlog.job.read != nil {
			p.backlog.entries = slices.Clone(committed[i:])
			break
		}
		assert(e.Index == p.applied+1, "entry %d is to be applied after entry %d", e.Index, p.applied)
		result, done := p.applyEntry(e)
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
		holdForFeed := p.emit(ctx, e, result)
		p.completeCommand(ctx, e, result, holdForFeed)
		if p.waitlist != nil {
			p.waitlist.Applied() // by a step, or by an entry of an earlier leader
		}
		p.serveUnlocked(ctx)
	}
	work := p.counter.Work()
	p.snapshots.appliedBytes += int(work-p.snapshots.countedWork) * operationOverhead
	p.snapshots.countedWork = work
	p.reportMachine(ctx)
}

// reportMachine passes on the marks and the bugs of the state machine.
func (p *Peer) reportMachine(ctx actors.Context) {
	for _, name := range p.marker.Reached() {
		ctx.Mark(name)
	}
	if err := p.metered.Bug(); err != nil {
		ctx.Log().Error("a command failed because of a bug and was rolled back; please report this", p.config.Label, "error", err)
	}
}
