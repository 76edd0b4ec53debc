package space

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// Snapshots and compactions are usually driven by writes. The planner also makes a pass over the replicas when space is
// short, and when the node is idle. In a pass, replicas take snapshots, a few at a time, and then the journal is compacted.

// A Cause says why a pass has begun.
type Cause uint8

// The causes.
const (
	Short Cause = iota + 1 // little space is left
	Idle                   // an idle node has long logs or much obsolete data
)

const (
	// passSnapshots is how many snapshots a pass takes at a time.
	passSnapshots = 4
	// confirmTimeout is how long a replica may take to begin its snapshot. A replica that does not run never begins.
	confirmTimeout = time.Second
	// passPause follows a pass that has achieved nothing.
	passPause = 2 * time.Second
)

// A reclaimer is the state of the passes.
type reclaimer struct {
	pass        *pass // or nil
	pausedUntil time.Duration
	pausedWith  ledger // at the start of the last futile pass; clearly more space or longer logs end the pause
	failed      bool   // the last pass achieved nothing although it had a fair chance, so writes do not wait for the next pass
	tooLarge    int64  // the length of the largest snapshot when it last did not fit, or zero

	admittedUntil time.Duration // until then, the replica of the last admitted snapshot may not have reported it
}

type pass struct {
	cause     Cause
	todo      []raft.GroupID // the replicas that have yet to be asked for a snapshot
	running   []passSnapshot
	renewing  bool   // the snapshots are done, and the journal is being compacted
	began     ledger // at the start of the pass
	fair      bool   // the pass began with logs to replace, and neither a transfer nor a fault of the disk has disturbed it
	compacted bool   // a log has become shorter during the pass
	// hopeless means that the pass follows a futile pass, and has no log to replace. Requests do not wait for it. They
	// could otherwise be postponed forever, because such passes recur about as often as a request becomes late.
	hopeless bool
}

// A passSnapshot is a snapshot that a pass has asked for.
type passSnapshot struct {
	group     raft.GroupID
	bytes     int64
	at        time.Duration
	confirmed bool // the replica has reported that it began the snapshot
}

// reclaiming reports whether space is being freed.
func (p *Planner) reclaiming() bool {
	pass := p.reclaimer.pass
	return (pass != nil && !pass.hopeless) || p.ledger.capturing+p.ledger.copied > 0
}

// AdmitSnapshot reports whether a replica may begin a snapshot that the planner has not asked for. Without enough space, the volume
// holds only one new snapshot at a time. Two would take each other's space, and both would fail again and again.
func (p *Planner) AdmitSnapshot(now time.Duration, g raft.GroupID) bool {
	r, u := &p.reclaimer, p.replica(g)
	if u == nil || p.ledger.Capacity == 0 || int64(u.Next) <= p.ledger.usable() {
		return true
	}
	isBusy := func(other peer.DiskUse) bool { return other.Busy }
	if r.pass != nil || now < r.admittedUntil || slices.ContainsFunc(p.replicas, isBusy) {
		return false
	}
	r.admittedUntil = now + TickInterval
	return true
}

func (p *Planner) mayBeginPass() bool {
	r, l := &p.reclaimer, &p.ledger
	changed := l.Available() > r.pausedWith.Available()+l.slack() || l.log > r.pausedWith.log+max(l.shortBytes(), r.pausedWith.log)
	return p.recovered && r.pass == nil && (p.now >= r.pausedUntil || (l.Capacity > 0 && changed))
}

// reclaimIfShort begins a pass when that would double the usable space, so passes become more frequent as the volume fills. It
// also begins a pass when writes wait for it, and when a starved node could give the space of its debt to a fetch.
func (p *Planner) reclaimIfShort() {
	l := &p.ledger
	if l.Capacity == 0 || !p.mayBeginPass() {
		return
	}
	requested, gain := p.requested(), l.reclaimable()
	worthwhile := gain >= max(l.usable()-3*(l.pending+requested+p.excess), min(l.slack()/4, l.available()/8), 1)
	p.excess = 0
	needed := p.mustHold(requested) || (p.starved() && l.debt > l.shortBytes())
	if !worthwhile && !needed {
		return
	}
	// Data that moves from the journal to snapshots frees nothing until all of it has moved.
	replaced := 0
	for i := range p.replicas {
		replaced = max(replaced, p.replicas[i].Next-p.replicas[i].Debt)
	}
	allFit := l.debt+int64(replaced) <= l.available()-l.forLogs()
	// Shorter logs are copied instead. They total at most a quarter of the gain, and of the space for the copy.
	least := min(gain, max(l.available()-l.debt, 0)) / int64(4*len(p.replicas)+1)
	p.beginPass(Short, func(u peer.DiskUse) bool {
		return int64(u.Log+max(-u.Growth, 0)) > least && (allFit || u.Growth <= u.Log/8)
	})
}

// beginPass plans snapshots of the replicas that wanted selects. The replicas that free most come first, and make space
// for the others.
func (p *Planner) beginPass(cause Cause, wanted func(peer.DiskUse) bool) {
	uses := slices.DeleteFunc(slices.Clone(p.replicas), func(u peer.DiskUse) bool { return u.Log == 0 || !wanted(u) })
	slices.SortStableFunc(uses, func(a, b peer.DiskUse) int { return cmp.Compare(a.Growth, b.Growth) })
	next := &pass{cause: cause, began: p.ledger, fair: p.ledger.log > p.ledger.shortBytes() && !p.transfers.UseSpace}
	for _, u := range uses {
		next.todo = append(next.todo, u.Group)
	}
	next.hopeless = len(uses) == 0 && p.reclaimer.pausedUntil != 0
	p.reclaimer.pass, p.plan.Began = next, cause
}

// advancePass asks for the next snapshots as far as they fit, and skips a snapshot that does not fit by itself. After the
// last one, it asks for the compaction of the journal.
func (p *Planner) advancePass() {
	pass, l := p.reclaimer.pass, &p.ledger
	if pass == nil || pass.renewing {
		return
	}
	pass.running = slices.DeleteFunc(pass.running, func(s passSnapshot) bool {
		u := p.replica(s.group)
		return u == nil || (!u.Busy && p.now-s.at >= confirmTimeout)
	})
	left := l.Available()
	for _, s := range pass.running {
		left -= s.bytes
	}
	for ; len(pass.todo) > 0 && len(pass.running) < passSnapshots; pass.todo = pass.todo[1:] {
		u := p.replica(pass.todo[0])
		if u == nil || u.Log == 0 { // a replica without a log would keep the request, and take its snapshot at an unplanned time
			continue
		}
		if l.losesSpace(u) {
			continue
		}
		bytes, kept := int64(u.Next), l.base()+l.slack()+l.pending
		alone := len(pass.running) == 0 && l.capturing == 0
		if alone { // a snapshot may use the reserve only if no other snapshot is running
			kept = p.plan.Reserve.KeptFrom(bytes)
		}
		if l.Capacity == 0 || bytes <= left-kept {
			left -= bytes
			pass.running = append(pass.running, passSnapshot{group: u.Group, bytes: bytes, at: p.now, confirmed: u.Busy})
			p.plan.Snapshots = append(p.plan.Snapshots, u.Group)
		} else if !alone {
			return
		}
	}
	if len(pass.todo)+len(pass.running) == 0 {
		pass.renewing, p.plan.Renew = true, true
		p.plan.Optional = pass.cause == Idle && p.plan.Status.State == wire.DiskOK
	}
}

// noteLedger ends the pause after a failed pass once the largest snapshot has shrunk enough to fit. Writes then wait for the
// next pass. Otherwise they would take its space during the pause.
func (r *reclaimer) noteLedger(l *ledger) {
	switch {
	case l.Capacity == 0:
	case l.largest > l.available()-l.forLogs():
		r.tooLarge = l.largest
	case r.pass == nil && l.largest < r.tooLarge:
		r.pausedUntil, r.failed, r.tooLarge = 0, false, 0
	}
}

// noteCompacted records that a snapshot has replaced a log, after which a pass may achieve more.
func (r *reclaimer) noteCompacted() {
	r.pausedUntil, r.failed = 0, false
	if r.pass != nil {
		r.pass.compacted = true
	}
}

// endsSnapshot takes the report of a replica, and returns whether it ends a snapshot of the pass.
func (r *reclaimer) endsSnapshot(u peer.DiskUse) bool {
	if r.pass == nil {
		return false
	}
	i := slices.IndexFunc(r.pass.running, func(s passSnapshot) bool { return s.group == u.Group })
	switch {
	case i < 0:
	case u.Busy:
		r.pass.running[i].confirmed = true
	case r.pass.running[i].confirmed || u.Log == 0:
		r.pass.running = slices.Delete(r.pass.running, i, i+1)
		r.pass.fair = r.pass.fair && !u.Faulted // deletions cannot cure a fault, and would take the space for the next attempt
		return true
	}
	return false
}

// endPass ends the pass after the journal has been compacted, or has declined that.
func (r *reclaimer) endPass(now time.Duration, journalBytes int64) {
	inVain := !r.pass.compacted && journalBytes >= r.pass.began.journal
	if inVain {
		r.pausedUntil, r.pausedWith = now+passPause, r.pass.began
	}
	r.pass, r.failed = nil, inVain && r.pass.fair
}
