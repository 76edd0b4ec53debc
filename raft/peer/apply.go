package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// turnEffort is after how much [Metered.Effort] a turn begins no further entry, or no further query.
const turnEffort = 5 * time.Millisecond

// A backlog is what a turn has left of the output of the replica, which delivers no entries until those
// here are applied.
type backlog struct {
	entries []raft.Entry
	reads   []uint64 // may be answered when there are no entries
	slow    []uint64 // likewise, but quick ones go first
	job     runningJob
	// yielding says that a turn has left committed entries, and that they wait for the [nextTurn]. If every run of
	// messages applied more of them, a busy mailbox would drain so slowly that heartbeats waited in it for seconds.
	yielding bool
}

// hasWork reports whether another turn would work off some of the backlog.
func (p *Peer) hasWork() bool {
	b := &p.backlog
	return len(b.entries)+len(b.reads) > 0 || b.job.Job != nil || (len(b.slow) > 0 && !p.downloads.full())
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
	if more || p.input.Busy || p.hasWork() || len(p.input.Reads) > 0 || p.mayProposeAgain() {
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
	if p.backlog.yielding || p.backlog.job.query != 0 { // a query needs the state as it is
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
		if p.metered.Effort() >= enough || p.backlog.job.query != 0 {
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

// serveReads answers queries from the present state. Slow ones and the others each get the effort of a turn. They
// are told apart only once a turn was not enough.
func (p *Peer) serveReads(ctx actors.Context, reads []uint64) {
	b := &p.backlog
	b.reads = append(b.reads, reads...)
	if !p.hasWork() {
		return
	}
	continued := b.job.query != 0
	if continued {
		p.continueQuery(ctx)
	}
	if len(b.entries) == 0 {
		if len(b.slow) > 0 || continued {
			p.sortOutSlowReads()
		}
		// The turn in which a job ends begins no other, so that entries which are about to arrive get their turn.
		if !continued {
			b.slow = p.serveSome(ctx, b.slow, false)
		}
		b.reads = p.serveSome(ctx, b.reads, true)
		p.sortOutSlowReads()
	}
	p.reportMachine(ctx)
}

// serveSome answers queries for the effort of a turn, and returns the rest. Slow queries wait while there is a job,
// or while too many long answers are yet to be fetched.
func (p *Peer) serveSome(ctx actors.Context, reads []uint64, mayBeQuick bool) []uint64 {
	served := 0
	for enough := p.metered.Effort() + turnEffort; served < len(reads) && p.metered.Effort() < enough; served++ {
		if (p.backlog.job.Job != nil || p.downloads.full()) && (!mayBeQuick || p.isSlow(reads[served])) {
			break
		}
		p.serveRead(ctx, reads[served])
	}
	return slices.Delete(reads, 0, served)
}

func (p *Peer) isSlow(number uint64) bool {
	return !p.metered.Quick(p.pending.queries[number].body)
}

func (p *Peer) sortOutSlowReads() {
	b := &p.backlog
	b.reads = slices.DeleteFunc(b.reads, func(number uint64) bool {
		slow := p.isSlow(number)
		if slow {
			b.slow = append(b.slow, number)
		}
		return slow
	})
}

func (p *Peer) serveRead(ctx actors.Context, number uint64) {
	if number == waitlistRead {
		p.confirmWaiters(ctx)
		return
	}
	q := p.pending.queries[number]
	switch m := p.expiring; {
	case m == nil:
		p.answerQuery(ctx, number, p.machine.Read(q.body, p.appliedStamp), true)
	case p.leadingTerm() == 0 && q.reached == 0: // only a leader knows the time
		p.respond(ctx, p.takeQuery(number).client, message.Response{Outcome: message.NotLeader})
	default:
		// A query keeps the time of its first try, or items that go on expiring would starve it.
		if now := p.replica.TimeOfDay(); q.at == 0 || now < q.at {
			q.at = now
			p.pending.queries[number] = q
		}
		if j := p.sliced.StartRead(q.body, q.at); j != nil {
			p.beginJob(j, number)
			p.continueQuery(ctx)
			return
		}
		result, ok := m.ReadAt(q.body, q.at)
		p.answerQuery(ctx, number, result, ok)
	}
}

// answerQuery takes the results of [Expiring.ReadAt].
func (p *Peer) answerQuery(ctx actors.Context, number uint64, result []byte, ok bool) {
	switch metLock := ok && p.locking.MetLock(result); {
	case metLock && p.leadingTerm() == 0 && p.pending.queries[number].reached != 0: // the leader learns of the release sooner
		p.redirectSessionRead(ctx, number)
	case metLock:
		p.lockWaits.counts.Waits++
		p.lockWaits.queries = append(p.lockWaits.queries, lockedQuery{number, p.input.Now})
	case ok:
		q, r := p.takeQuery(number), message.Response{Outcome: message.Done, Body: result}
		if q.reached != 0 {
			r.Observed = p.observed()
			p.countSessionRead()
		}
		p.respond(ctx, q.client, r)
	case p.leadingTerm() == 0 && p.pending.queries[number].reached != 0: // only an entry can expire the item
		p.redirectSessionRead(ctx, number)
	default:
		p.expiry.reads = append(p.expiry.reads, number)
	}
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
