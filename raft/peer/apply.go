package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// turnEffort is after how much [Metered.Effort] a turn begins no further entry, or no further query. So
// heartbeats wait for one long request of each kind at most, however many there are.
const turnEffort = 5 * time.Millisecond

// A backlog is what a turn has left of the output of the replica, which delivers no entries until those
// here are applied.
type backlog struct {
	entries []raft.Entry
	reads   []uint64 // may be answered when there are no entries
	slow    []uint64 // likewise, but quick ones go first
}

func (b *backlog) empty() bool { return len(b.entries)+len(b.reads)+len(b.slow) == 0 }

// nextTurn is what a peer sends itself while it has more to do than fits into a turn. It comes from a
// timer, behind all that arrived meanwhile, so that the other replicas of a node and its network get their turns.
type nextTurn struct{}

func (p *Peer) effort() time.Duration {
	if m, metered := p.machine.(Metered); metered {
		return m.Effort()
	}
	return 0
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
	if len(p.backlog.entries) > 0 {
		committed, p.backlog.entries = p.backlog.entries, nil
	}
	if len(committed) == 0 {
		return
	}
	enough := p.effort() + turnEffort
	for i, e := range committed {
		if p.effort() >= enough {
			p.backlog.entries = slices.Clone(committed[i:])
			break
		}
		assert(e.Index == p.applied+1, "entry %d is to be applied after entry %d", e.Index, p.applied)
		result := p.machine.Apply(e)
		p.applied, p.appliedStamp = e.Index, e.Stamp
		p.snapshots.appliedBytes += len(e.Data) + entryOverhead
		if e.Kind != raft.Command {
			result = nil
		}
		if p.takeChecksum(ctx, e.Index); !p.running() {
			return
		}
		p.completeCommand(ctx, e, result)
		if p.waitlist != nil {
			p.waitlist.serveStored(nil) // by an entry of an earlier leader
		}
	}
	if m, counts := p.machine.(WorkCounter); counts {
		work := m.Work()
		p.snapshots.appliedBytes += int(work-p.snapshots.countedWork) * operationOverhead
		p.snapshots.countedWork = work
	}
	p.reportMachine(ctx)
}

// serveReads answers queries from the present state. Slow ones and the others each get the effort of a turn. They
// are told apart only once a turn was not enough.
func (p *Peer) serveReads(ctx actors.Context, reads []uint64) {
	b := &p.backlog
	if b.reads = append(b.reads, reads...); b.empty() || len(b.entries) > 0 {
		return
	}
	if len(b.slow) > 0 {
		p.sortOutSlowReads()
		b.slow = p.serveSome(ctx, b.slow)
	}
	b.reads = p.serveSome(ctx, b.reads)
	p.sortOutSlowReads()
	p.reportMachine(ctx)
}

// serveSome answers queries for the effort of a turn, and returns the rest.
func (p *Peer) serveSome(ctx actors.Context, reads []uint64) []uint64 {
	served := 0
	for enough := p.effort() + turnEffort; served < len(reads) && p.effort() < enough; served++ {
		p.serveRead(ctx, reads[served])
	}
	return slices.Delete(reads, 0, served)
}

func (p *Peer) sortOutSlowReads() {
	b := &p.backlog
	b.reads = slices.DeleteFunc(b.reads, func(number uint64) bool {
		slow := !p.machine.(Metered).Quick(p.pending.queries[number].body) // no other machine leaves any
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
	q := p.takeQuery(number)
	switch m, expiring := p.machine.(Expiring); {
	case !expiring:
		p.respond(ctx, q.client, message.Response{Outcome: message.Done, Body: p.machine.Read(q.body, p.appliedStamp)})
	case p.leadingTerm() == 0: // only a leader knows the time
		p.respond(ctx, q.client, message.Response{Outcome: message.NotLeader})
	default:
		// A query keeps the time of its first try, or items that go on expiring would starve it.
		if now := p.replica.TimeOfDay(); q.at == 0 || now < q.at {
			q.at = now
		}
		if result, ok := m.ReadAt(q.body, q.at); ok {
			p.respond(ctx, q.client, message.Response{Outcome: message.Done, Body: result})
			return
		}
		p.pending.queries[number] = q
		p.expiry.reads = append(p.expiry.reads, number)
	}
}

// reportMachine passes on the marks and the bugs of the state machine.
func (p *Peer) reportMachine(ctx actors.Context) {
	markMachine(ctx, p.machine)
	if m, metered := p.machine.(Metered); metered {
		if err := m.Bug(); err != nil {
			ctx.Log().Error("a command has failed for a bug, and was undone; please report this", p.config.Label, "error", err)
		}
	}
}
