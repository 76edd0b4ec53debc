package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
)

// Snapshots and generations are usually driven by writes. A node also makes a pass over its replicas when space
// is short, and when it is idle and has long logs or much obsolete data. A pass has replicas take snapshots, a few at a
// time, and then has the journal renewed.

// A reclaimer is the state of these passes.
type reclaimer struct {
	pass       *pass // or nil
	notBefore  time.Duration
	pausedWith int64 // available bytes; with clearly more the pause ends
	failed     bool  // the last pass was fair, and achieved nothing

	tickBytes int64 // by which logs and states have changed since the last tick
	idleTicks int

	// Since Config.OnShrunk was last called.
	peakBytes  int64 // of logs and states
	churnBytes int64 // the sum of tickBytes
}

type pass struct {
	todo         []raft.GroupID
	running      []snapshotRequest
	renewing     bool
	journalBytes int64 // at its start
	fair         bool  // it began with logs to replace, and no transfer has used space since
	compacted    bool  // a log has become shorter since
}

// A snapshotRequest is one of a pass. A replica that does not run never confirms it.
type snapshotRequest struct {
	group     raft.GroupID
	bytes     int64
	at        time.Duration
	confirmed bool
}

const (
	passSnapshots  = 4 // at a time
	confirmTimeout = time.Second
	// passPause follows a pass that has achieved nothing.
	passPause = 2 * time.Second

	// A node is idle after so many ticks in each of which less than a part of what it could free has changed.
	idleAfter = 8
	idlePart  = 256
	// restedAfter is how many such ticks must pass before a node frees what its next writes would need again: the
	// memory of logs and garbage. A load that comes in bursts would otherwise pay for that after each pause.
	restedAfter = 80
	// maxIdleTickBytes limits that part, unless data was deleted. Otherwise a large node would count a steady load as
	// idle, and its passes would multiply the cost of each write.
	maxIdleTickBytes = 256 << 10
	// maxIgnoredBytes is the most that an idle node does not bother to free.
	maxIgnoredBytes = 4 << 20
)

// reclaimIfShort begins a pass when that would double the room. So the journal shrinks with the free space,
// whatever the size of a generation.
func (n *Node) reclaimIfShort(ctx actors.Context) {
	b := &n.space.budget
	if b.Capacity == 0 || !n.mayBeginPass(ctx) {
		return
	}
	gain, coming := b.reclaimable(), b.pending
	for _, q := range n.space.requests {
		coming += int64(q.Bytes)
	}
	if gain < max(b.room()-3*coming, min(b.slack()/4, b.available()/8), 1) && !n.space.mustHold(int(coming-b.pending)) {
		return
	}
	// Data that moves from the journal to snapshots frees nothing until all of it has moved.
	replaced := 0
	for i := range n.peers {
		u := &n.peers[i].disk
		replaced = max(replaced, u.Next-u.Debt)
	}
	allFit := b.debt+int64(replaced) <= b.available()-b.base()/2
	least := gain / int64(4*len(n.peers)+1) // the logs that are copied instead are a quarter at most
	ctx.Mark(markReclaimedShort)
	n.beginPass(func(u peer.DiskUse) bool {
		return int64(u.Log+max(-u.Growth, 0)) > least && (allFit || u.Growth <= u.Log/8)
	})
}

// reclaimIfIdle begins a pass on an idle node that stores a quarter more than its data, as after many deletions, or
// whose logs take that much memory. It also lets the process return the memory of what has gone, and the garbage
// that a burst of writes has left.
func (n *Node) reclaimIfIdle(ctx actors.Context) {
	s, b := &n.space, &n.space.budget
	held := b.data + b.log
	s.peakBytes, s.churnBytes = max(s.peakBytes, held), s.churnBytes+s.tickBytes
	obsolete, unused := b.reclaimable()-b.grown, max(s.peakBytes-held, s.churnBytes)
	if s.idleTicks++; s.tickBytes > max(min(max(obsolete, unused)/idlePart, maxIdleTickBytes), b.deleted/idlePart) {
		s.idleTicks = 0
	}
	s.tickBytes = 0
	least := int64(min(cmp.Or(n.config.GenerationBytes, journal.DefaultGenerationBytes)/4, maxIgnoredBytes))
	if b.Capacity > 0 {
		least = min(least, b.Capacity/16)
	}
	if s.idleTicks < idleAfter || s.pass != nil {
		return
	}
	rested := s.idleTicks >= restedAfter
	if !rested {
		unused = s.peakBytes - held
	}
	if unused >= max(least, s.peakBytes/8) {
		if s.peakBytes, s.churnBytes = held, 0; n.config.OnShrunk != nil {
			n.config.OnShrunk()
		}
	}
	// New data takes space twice while it moves from the journal to snapshots.
	roomy := rested && s.status.State == wire.DiskOK
	if enough := max(least, b.data/4); (obsolete >= enough || roomy && b.log >= enough) && n.mayBeginPass(ctx) {
		ctx.Mark(markReclaimedIdle)
		n.beginPass(func(u peer.DiskUse) bool { return u.Log-u.Growth > u.Next/8 || roomy && u.Log > u.Next/8 })
		n.advancePass(ctx)
	}
}

func (n *Node) mayBeginPass(ctx actors.Context) bool {
	s := &n.space
	return n.recovered && s.pass == nil && (ctx.Now() >= s.notBefore || s.budget.Available() > s.pausedWith+s.budget.slack())
}

// beginPass plans snapshots of the replicas that wanted selects. Those that free most come first, and make
// space for the others.
func (n *Node) beginPass(wanted func(peer.DiskUse) bool) {
	var uses []peer.DiskUse
	for _, p := range n.peers {
		if p.disk.Log > 0 && wanted(p.disk) {
			uses = append(uses, p.disk)
		}
	}
	slices.SortStableFunc(uses, func(a, b peer.DiskUse) int { return cmp.Compare(a.Growth, b.Growth) })
	n.space.pass = &pass{journalBytes: n.space.journalBytes, fair: n.space.budget.log > n.space.budget.leastLog() && !n.space.transferring}
	for _, u := range uses {
		n.space.pass.todo = append(n.space.pass.todo, u.Group)
	}
}

// noteCompacted notes that a snapshot has replaced a log, after which a pass may achieve more.
func (r *reclaimer) noteCompacted() {
	if r.notBefore, r.failed = 0, false; r.pass != nil {
		r.pass.compacted = true
	}
}

// answered takes the report of a replica, and reports whether that ends a snapshot of the pass.
func (r *reclaimer) answered(u peer.DiskUse) bool {
	if r.pass == nil {
		return false
	}
	i := slices.IndexFunc(r.pass.running, func(q snapshotRequest) bool { return q.group == u.Group })
	switch {
	case i < 0:
		return false
	case u.Busy:
		r.pass.running[i].confirmed = true
	case r.pass.running[i].confirmed || u.Log == 0:
		r.pass.running = slices.Delete(r.pass.running, i, i+1)
		return true
	}
	return false
}

// advancePass requests the next snapshots as far as they fit, and skips one that does not fit by itself.
func (n *Node) advancePass(ctx actors.Context) {
	p, b := n.space.pass, &n.space.budget
	if p == nil || p.renewing {
		return
	}
	p.running = slices.DeleteFunc(p.running, func(q snapshotRequest) bool {
		i, hosted := n.find(q.group)
		return !hosted || !n.peers[i].disk.Busy && ctx.Now()-q.at >= confirmTimeout
	})
	left := b.Available()
	for _, q := range p.running {
		left -= q.bytes
	}
	for ; len(p.todo) > 0 && len(p.running) < passSnapshots; p.todo = p.todo[1:] {
		i, hosted := n.find(p.todo[0])
		if !hosted {
			continue
		}
		u := n.peers[i].disk
		bytes, kept := int64(u.Next), b.base()+b.slack()+b.pending // only a snapshot by itself may use the reserve
		if len(p.running) == 0 && b.extra == 0 {
			kept = n.space.reserve.KeptFrom(bytes)
		}
		if b.Capacity == 0 || bytes <= left-kept {
			left -= bytes
			p.running = append(p.running, snapshotRequest{group: u.Group, bytes: bytes, at: ctx.Now(), confirmed: u.Busy})
			ctx.Send(n.peers[i].ref, journal.Compact{Group: u.Group})
		} else if len(p.running) > 0 || b.extra > 0 {
			return
		}
	}
	if len(p.todo)+len(p.running) == 0 {
		p.renewing = true
		ctx.Send(n.local(journal.Name), journal.Renew{})
	}
}

// endPass ends a pass whose journal was renewed.
func (n *Node) endPass(ctx actors.Context) {
	s := &n.space
	inVain := !s.pass.compacted && s.journalBytes >= s.pass.journalBytes
	if inVain {
		s.notBefore, s.pausedWith = ctx.Now()+passPause, s.budget.Available()
	}
	s.pass, s.failed = nil, inVain && s.pass.fair
}
