package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// A deletion frees no space by itself: its partition has to write a snapshot, and the journal a new generation.
// So a node is full while there still is space for that, and its heartbeats then have all its partitions refuse
// to grow, wherever they are led. reclaim.go does the freeing.

// spaceTick comes every spaceInterval.
type spaceTick struct{}

const spaceInterval = 250 * time.Millisecond

// fetchRetryTime is more than passes between two tries to fetch a snapshot.
const fetchRetryTime = 10 * time.Second

// diskState tells of a change of a node's disk. A node and its heartbeats send it to each other.
type diskState struct {
	Node actors.NodeID
	// State is DiskOK unless the disk is full. Until then Credit is [budget.credit], rounded down to a power of two,
	// or zero if there is plenty.
	State  wire.DiskState
	Credit uint64
}

// spaceKeeper is what a node knows about disk space.
type spaceKeeper struct {
	status        wire.DiskStatus
	budget        budget // as of the last check
	changedBytes  int64  // of logs, states and snapshots, since then
	journalBytes  int64
	copyBytes     int64           // of the next generation
	reserve       actors.Reserve  // as last asked of the disk
	limits        peer.DiskLimits // as the peers know them
	logged        wire.DiskState  // the state that the log told last
	nextLog       time.Duration   // before which it tells only of a worse one
	requests      []spaceRequest  // that wait, the oldest first
	starvedUntil  time.Duration   // see starvedTime
	told          diskState       // of this node, to the others
	short         []diskState     // of the nodes that are not full and lack plenty of credit
	fetchFailedAt time.Duration   // for lack of space, the last time
	transferring  bool            // see [snapshot.Transfers]
	reclaimer
}

// A budget divides the space of a node. All sizes are in bytes.
type budget struct {
	actors.Space
	// Sums over all replicas of what [peer.DiskUse] says. Debt is only in the journal, and takes space twice until
	// that has been renewed. Grown and deleted are the sums of positive and of negative Growth.
	data, log, debt, grown, deleted, extra, pending int64

	transient       int64 // what extra grows to
	unwritten       int64 // the part of extra that may not have reached the disk yet
	largest         int64 // the longest next snapshot, which is written beside the one it replaces
	journal, copied int64 // lengths of the journal and of its next generation
}

// The parts of a volume that data never takes are each a sixteenth of it, up to these sizes.
const (
	// maxBaseReserve is for deletions, votes and restarts when something else has filled the volume.
	maxBaseReserve = 16 << 20
	// maxSlack is for the writes that are under way when the node becomes full, and for logged refusals.
	maxSlack = 256 << 20
)

// maxSnapshotReserve limits what the reserve holds for the longest snapshot, beside its base.
const maxSnapshotReserve = 256 << 20

// lowBytes is the least room that gives no warning, unless that is more than a fifth of the volume.
const lowBytes = 1 << 30

func (b *budget) base() int64  { return min(b.Capacity/16, maxBaseReserve) }
func (b *budget) slack() int64 { return min(b.Capacity/16, maxSlack) }

// leastLog is the length of logs from which a node that is running out of space holds commands back to compact them.
func (b *budget) leastLog() int64 { return b.base() / 8 }

// available is the space that the node can use once the snapshots and the generation under way are finished.
func (b *budget) available() int64 { return b.Available() + b.copied + b.extra }

// room is the space that is not spoken for.
func (b *budget) room() int64 { return b.available() - b.base() - b.slack() - b.largest - b.debt }

// reclaimable is how much the room grows when all replicas take snapshots and the journal is renewed.
func (b *budget) reclaimable() int64 { return b.journal + b.deleted }

// credit is the room that writes may use. It includes some that is yet to be reclaimed, so that a node is not
// full merely until its next pass ends, and so that deletions count at once. The node is full when there is none.
func (b *budget) credit() int64 { return b.room() + min(b.reclaimable(), b.slack()/2) }

// resumeRoom is the credit at which a full node accepts growth again.
func (b *budget) resumeRoom() int64 { return b.slack() / 8 }

// state returns the state that follows the one before.
func (b *budget) state(before wire.DiskState, reclaiming bool) wire.DiskState {
	low := min(b.Capacity/5, max(b.data, lowBytes))
	if before >= wire.DiskLow {
		low += low / 16
	}
	least := int64(0)
	if reclaiming && b.room()+b.reclaimable() > b.slack() { // meanwhile writes wait, and sizes are not exact
		least = -b.slack() * 3 / 4
	}
	switch {
	case b.Blocked:
		return wire.DiskBlocked
	case b.Capacity == 0:
		return wire.DiskOK
	case b.available() < b.base()*3/4+min(b.largest, maxSnapshotReserve):
		return wire.DiskExhausted
	case b.credit() < least, before >= wire.DiskFull && b.credit() < b.resumeRoom():
		return wire.DiskFull
	case b.room()+b.reclaimable() < low:
		return wire.DiskLow
	}
	return wire.DiskOK
}

// receiveSpace handles the messages about disk space.
func (n *Node) receiveSpace(ctx actors.Context, m actors.Message) {
	switch m := m.(type) {
	case spaceTick:
		n.space.short = slices.DeleteFunc(n.space.short, func(d diskState) bool { // a removed member reports no change
			return d.Node != n.self && !slices.ContainsFunc(n.config.Map.Members, func(m ring.Member) bool { return m.ID == ring.NodeID(d.Node) })
		})
		n.checkSpace(ctx)
		n.reclaimIfIdle(ctx)
		ctx.After(spaceInterval, spaceTick{})
	case peer.DiskUse:
		n.diskUseChanged(ctx, m)
	case journal.Size:
		n.space.journalBytes, n.space.copyBytes = int64(m.Bytes), int64(m.Extra)
		if m.Renewed {
			n.endPass(ctx)
		}
		n.checkSpace(ctx)
	case snapshot.Transfers:
		if n.space.transferring = m.UseSpace; n.space.pass != nil {
			n.space.pass.fair = false
		}
		n.checkSpace(ctx)
	case peer.SpaceRequest:
		n.space.requests = append(n.space.requests, spaceRequest{m, ctx.Now()})
		n.checkSpace(ctx)
	case diskState:
		n.setDiskState(ctx, m)
	}
}

func (n *Node) diskUseChanged(ctx actors.Context, m peer.DiskUse) {
	i, hosted := n.find(m.Group)
	if !hosted {
		return
	}
	s, old := &n.space, n.peers[i].disk
	n.peers[i].disk = m
	if m.Starved {
		s.fetchFailedAt = ctx.Now()
	}
	if m.Log < old.Log {
		s.noteCompacted()
	}
	changed := int64(max(m.Log-old.Log, 0) + max(m.Next-old.Next, old.Next-m.Next))
	s.changedBytes += changed + int64(max(old.Extra-m.Extra, 0))
	s.tickBytes += changed
	if s.answered(m) || len(s.requests) > 0 {
		n.checkSpace(ctx)
	} else {
		n.checkSpaceIfChanged(ctx)
	}
}

// reclaiming reports whether space is being freed.
func (s *spaceKeeper) reclaiming() bool { return s.pass != nil || s.budget.extra+s.budget.copied > 0 }

// checkSpaceIfChanged checks as soon as a sixteenth of the room may be gone, so that fast writers are stopped in time.
func (n *Node) checkSpaceIfChanged(ctx actors.Context) {
	s := &n.space
	taken := max(s.budget.Available()-actors.SpaceOf(ctx.Disk()).Available(), 0)
	if room := s.budget.credit(); s.budget.Capacity > 0 && taken+s.changedBytes > max(room, -room)/16 {
		n.checkSpace(ctx)
	}
}

// checkSpace updates the budget, and acts on it.
func (n *Node) checkSpace(ctx actors.Context) {
	s := &n.space
	b := budget{Space: actors.SpaceOf(ctx.Disk()), journal: s.journalBytes, copied: s.copyBytes}
	starved := ctx.Now() < s.starvedUntil
	for i := range n.peers {
		u := &n.peers[i].disk
		b.data, b.log, b.extra = b.data+int64(u.Next), b.log+int64(u.Log), b.extra+int64(u.Extra)
		b.debt += int64(u.Debt)
		b.grown, b.deleted = b.grown+int64(max(u.Growth, 0)), b.deleted+int64(max(-u.Growth, 0))
		b.pending += int64(u.Pending)
		if u.Busy {
			b.transient += int64(max(u.Next, u.Extra))
			b.unwritten += int64(min(u.Extra, cmp.Or(n.config.PieceBytes, snapshot.PieceBytes)))
		}
		starved = starved || u.Starved && ctx.Now()-s.fetchFailedAt < fetchRetryTime
		b.largest = max(b.largest, int64(u.Next))
	}
	s.budget, s.changedBytes = b, 0
	before := s.status.State
	s.status = wire.DiskStatus{Capacity: uint64(b.Capacity), Free: uint64(b.Free)}
	s.status.State = b.state(before, s.reclaiming() || n.mayBeginPass(ctx))
	if starved {
		s.status.State = max(s.status.State, wire.DiskStarved)
	}
	if b.Capacity > 0 && s.status.State < wire.DiskFull {
		s.status.Room = uint64(b.room() + b.reclaimable())
	}
	m := diskState{Node: n.self}
	if s.status.State >= wire.DiskFull {
		m.State = s.status.State
	} else if b.Capacity > 0 && b.credit() < plentyBytes {
		m.Credit = uint64(roundDown(b.credit()))
	}
	if m.State != s.told.State || m.Credit != s.told.Credit {
		s.told = m
		ctx.Send(n.local(heartbeatsName), m)
		n.setDiskState(ctx, m)
	}
	n.logDiskState(ctx)
	n.keepReserve(ctx)
	n.reclaimIfShort(ctx)
	n.advancePass(ctx)
	n.shareSpace(ctx)
	n.answerSpaceRequests(ctx)
}

// keepReserve sizes the reserve. It gives nothing back while space is short or replicas are being restored,
// because another process might take it.
func (n *Node) keepReserve(ctx actors.Context) {
	s, b := &n.space, &n.space.budget
	meter, metered := ctx.Disk().(actors.SpaceMeter)
	if !metered || b.Capacity == 0 {
		return
	}
	r := actors.Reserve{Bytes: b.base() + min(b.largest, maxSnapshotReserve), ForLogs: b.base() / 2}
	if !n.recovered || s.status.State >= wire.DiskFull {
		r.Bytes = max(r.Bytes, b.Reserved)
	}
	if change := r.Bytes - s.reserve.Bytes; max(change, -change) > r.Bytes/16 {
		s.reserve = r
		meter.Reserve(r)
	}
}

// logDiskState logs a worse state at once and a better one after a pause, so that a node at the limit does not
// fill the log.
func (n *Node) logDiskState(ctx actors.Context) {
	s := &n.space
	state := min(s.status.State, wire.DiskFull)
	if state == s.logged || state < s.logged && ctx.Now() < s.nextLog {
		return
	}
	log := ctx.Log().With("free_MiB", s.status.Free>>20, "volume_MiB", s.status.Capacity>>20)
	switch {
	case state == wire.DiskFull:
		ctx.Mark(markDiskFull)
		log.Error("the disk is full: this node's partitions reject writes that need more space, but still serve reads and deletes; delete " +
			"keys or free space on the volume")
	case s.logged == wire.DiskFull:
		log.Warn("the disk has free space again: accepting writes", "room_MiB", s.status.Room>>20)
	case state == wire.DiskLow:
		log.Warn("the disk is nearly full: delete keys or free space on the volume before writes are rejected",
			"room_MiB", s.status.Room>>20)
	default:
		log.Info("the disk is no longer nearly full")
	}
	s.logged, s.nextLog = state, ctx.Now()+10*time.Second
}

// setDiskState notes a change of a node's disk, and tells the peers whether it is full.
func (n *Node) setDiskState(ctx actors.Context, m diskState) {
	s := &n.space
	s.short = slices.DeleteFunc(s.short, func(d diskState) bool { return d.Node == m.Node })
	if m.Credit > 0 {
		s.short = append(s.short, m)
	}
	full := slices.DeleteFunc(slices.Clone(s.limits.Full), func(d peer.FullDisk) bool { return d.Node == m.Node })
	if m.State >= wire.DiskFull {
		full = append(full, peer.FullDisk{
			Node: m.Node, Starved: m.State >= wire.DiskStarved,
			Exhausted: m.State >= wire.DiskExhausted, Blocked: m.State >= wire.DiskBlocked,
		})
	}
	if !slices.Equal(full, s.limits.Full) {
		s.limits.Full = full
		n.sendDiskLimits(ctx)
	}
	n.shareSpace(ctx)
}

func (n *Node) sendDiskLimits(ctx actors.Context) {
	for _, p := range n.peers {
		ctx.Send(p.ref, n.space.limits)
	}
}

// setDisk takes a change of this node's disk. The others are told at once, unless it only has more credit.
func (h *heartbeats) setDisk(ctx actors.Context, m diskState) {
	urgent := m.State != h.disk.State || m.Credit < h.disk.Credit
	h.disk = m
	for i := 0; urgent && h.started && i < len(h.members); i++ {
		h.send(ctx, h.members[i].id)
	}
}

// noteDisk tells the owner of the heartbeats if a heartbeat shows a change of a member's disk. A member that is
// silent counts as one with plenty of space: it must not stop the others.
func (h *heartbeats) noteDisk(ctx actors.Context, m *member, b Heartbeat) {
	if m.disk.State != b.Disk || m.disk.Credit != b.DiskCredit {
		m.disk = diskState{m.id, b.Disk, b.DiskCredit}
		ctx.Send(h.owner, m.disk)
	}
}
