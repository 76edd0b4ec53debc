package space

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// TickInterval is the interval between the calls of [Planner.Tick].
const TickInterval = 250 * time.Millisecond

// fetchRetryTime is how long a failed fetch makes a node count as starved. It is longer than the pause before the next try.
const fetchRetryTime = 10 * time.Second

// A Config describes the node of a planner.
type Config struct {
	Self       actors.NodeID
	Partitions int
	// PieceBytes is how much of a snapshot is written at a time, and GenerationBytes is the journal's setting of that
	// name. Zero selects the default of each.
	PieceBytes, GenerationBytes int
}

// A Planner owns the disk space of one node. Report what has changed, and then call [Planner.Plan].
type Planner struct {
	config    Config
	recovered bool
	lost      bool // see ReportLoss
	spreading bool // see SetSpreading

	// The latest measurements.
	replicas     []peer.DiskUse // sorted by group
	journal      journal.Size
	transfers    snapshot.Transfers
	cluster      cluster
	changedBytes int64 // how much logs, states and snapshots have changed since the last plan
	excess       int64 // the greatest [peer.DiskUse.Excess] since the planner last considered a pass

	requests      []request            // the waiting requests, the oldest first
	granted       map[raft.GroupID]int // the bytes of each grant that its replica may not have received yet
	starvedUntil  time.Duration        // see starvedTime
	fetchFailed   time.Duration        // when a fetch last failed for lack of space
	applyDeadline time.Duration        // see awaitsApplying; zero if no request has waited
	reclaimer     reclaimer
	idleness      idleness

	// The inputs and the result of the last plan.
	now    time.Duration
	ledger ledger
	total  int64 // see ledger.reconcile
	plan   Plan
}

// A Plan holds the decisions of a planner.
type Plan struct {
	// These fields hold until the next plan.
	Status   wire.DiskStatus
	Capacity Capacity        // for the other nodes
	Limits   peer.DiskLimits // for all replicas
	Reserve  actors.Reserve  // for the disk; zero if the size of the volume is unknown
	KeepFree snapshot.KeepFree

	// The node carries these fields out once.
	Answers   []Answer
	Snapshots []raft.GroupID // the replicas that must take a snapshot now
	Renew     bool           // compact the journal
	Optional  bool           // with Renew: see [journal.Renew.Optional]
	Began     Cause          // why a pass has begun, or zero
	Shrunk    bool           // the node is idle, and the process can return much memory to the system
}

// An Answer is the decision about the request of a group's replica.
type Answer struct {
	Group raft.GroupID
	peer.SpaceAnswer
}

// New returns the planner of a node that has no replicas yet.
func New(c Config) *Planner {
	c.PieceBytes = cmp.Or(c.PieceBytes, snapshot.PieceBytes)
	c.GenerationBytes = cmp.Or(c.GenerationBytes, journal.DefaultGenerationBytes)
	return &Planner{config: c, granted: map[raft.GroupID]int{}}
}

// Recovered reports that the node has read its journal and started its replicas. No space is reclaimed earlier.
func (p *Planner) Recovered() { p.recovered = true }

// AddReplica reports that the node has started a replica of a group.
func (p *Planner) AddReplica(g raft.GroupID) {
	if i, found := p.find(g); !found {
		p.replicas = slices.Insert(p.replicas, i, peer.DiskUse{Group: g})
	}
}

// RemoveReplica reports that the node no longer has a replica of a group.
func (p *Planner) RemoveReplica(g raft.GroupID) {
	if i, found := p.find(g); found {
		p.replicas = slices.Delete(p.replicas, i, i+1)
	}
	p.requests = slices.DeleteFunc(p.requests, func(q request) bool { return q.Group == g })
}

func (p *Planner) find(g raft.GroupID) (int, bool) {
	return slices.BinarySearchFunc(p.replicas, g, func(u peer.DiskUse, g raft.GroupID) int { return cmp.Compare(u.Group, g) })
}

// replica returns the last report of a replica, or nil.
func (p *Planner) replica(g raft.GroupID) *peer.DiskUse {
	if i, found := p.find(g); found {
		return &p.replicas[i]
	}
	return nil
}

// ReportReplica takes the report of a replica. Reports are frequent, so it returns whether a new plan is due. That is
// the case if something waits for the report, if the shares may be too large for a follower, or as soon as a sixteenth of
// the credit may be gone.
func (p *Planner) ReportReplica(now time.Duration, volume actors.Space, u peer.DiskUse) (due bool) {
	known := p.replica(u.Group)
	if known == nil {
		return false
	}
	if u.Asking {
		u.Pending += p.granted[u.Group]
	}
	u = p.withIndexes(u)
	old := *known
	*known = u
	if u.Busy {
		p.reclaimer.admittedUntil = 0
	}
	p.excess = max(p.excess, int64(u.Excess))
	if u.Starved {
		p.fetchFailed = now
	}
	// New entries may hide that a snapshot has shortened the log.
	if replaced := old.Busy && u.Next-u.Growth != old.Next-old.Growth; replaced || u.Log < old.Log {
		p.reclaimer.noteCompacted()
	}
	changed := int64(max(u.Log-old.Log, 0) + abs(u.Next-old.Next))
	p.changedBytes += changed + int64(max(old.Extra-u.Extra, 0))
	p.idleness.tickBytes += changed
	outgrowsWindow := false
	if u.Leads && u.Next > old.Next {
		p.cluster.grown[0] += u.Next - old.Next
		window := p.cluster.window(p.config.Self)
		outgrowsWindow = window > 0 && p.changedBytes > window
	}
	if p.reclaimer.endsSnapshot(u) || len(p.requests) > 0 || outgrowsWindow {
		return true
	}
	taken := max(p.ledger.Available()-volume.Available(), 0)
	return p.ledger.Capacity > 0 && taken+p.changedBytes > abs(p.ledger.credit())/16
}

// indexEntryBytes is what the index of a file adds to each piece.
const indexEntryBytes = 8

// fileBytes returns the disk space of a snapshot of the given length. Without the index, the usable space would shrink while a
// snapshot is written.
func (p *Planner) fileBytes(bytes int) int { return bytes + bytes/p.config.PieceBytes*indexEntryBytes }

// withIndexes converts the snapshot lengths of a report to disk space.
func (p *Planner) withIndexes(u peer.DiskUse) peer.DiskUse {
	newest := p.fileBytes(u.Next - u.Growth)
	u.Next = p.fileBytes(u.Next)
	u.Growth = u.Next - newest
	u.Debt, u.Extra = p.fileBytes(u.Debt), p.fileBytes(u.Extra)
	return u
}

// ReportJournal takes the size of the journal.
func (p *Planner) ReportJournal(now time.Duration, size journal.Size) {
	p.journal = size
	if size.Postponed { // the pass has not failed, so a pass for lack of space may follow at once
		p.reclaimer.pass, p.idleness.ticks = nil, 0
	} else if size.Renewed {
		p.reclaimer.endPass(now, int64(size.Bytes))
	}
}

// ReportTransfers takes the space that snapshot transfers use.
func (p *Planner) ReportTransfers(t snapshot.Transfers) {
	t.Obsolete = p.fileBytes(t.Obsolete)
	for i := range t.Fetched {
		t.Fetched[i].Bytes = p.fileBytes(t.Fetched[i].Bytes)
	}
	p.transfers = t
	if pass := p.reclaimer.pass; pass != nil {
		pass.fair = false
	}
}

// Plan decides with the latest reports and a measurement of the volume. Its result is valid until the next call.
func (p *Planner) Plan(now time.Duration, volume actors.Space) *Plan {
	p.measure(now, volume)
	p.decide()
	return &p.plan
}

// Tick is [Planner.Plan] for the regular calls, by which the planner also notices that its node is idle.
func (p *Planner) Tick(now time.Duration, volume actors.Space) *Plan {
	p.cluster.unconfirmed = [2]int{0, p.cluster.unconfirmed[0]}
	p.cluster.grown = [2]int{0, p.cluster.grown[0]}
	p.measure(now, volume)
	p.reclaimIfIdle()
	p.decide()
	return &p.plan
}

// ReportLoss reports that the data directory is gone. From then on the node counts as full, and nothing is compacted.
func (p *Planner) ReportLoss() { p.lost = true }

// Current returns the last plan.
func (p *Planner) Current() *Plan { return &p.plan }

// measure begins a plan with the ledger, and with the state that follows from it.
func (p *Planner) measure(now time.Duration, volume actors.Space) {
	p.now, p.changedBytes = now, 0
	p.ledger = newLedger(volume, p.journal, p.transfers, p.replicas, p.config.PieceBytes)
	l, old := &p.ledger, p.plan
	p.total = l.reconcile(p.total)
	p.reclaimer.noteLedger(l)
	if l.pending+l.recovered <= l.shortBytes() {
		p.applyDeadline = 0
	}
	p.plan = Plan{Reserve: old.Reserve, KeepFree: old.KeepFree, Limits: old.Limits, Answers: old.Answers[:0], Snapshots: old.Snapshots[:0]}

	status := wire.DiskStatus{Capacity: uint64(l.Capacity), Free: uint64(l.Free)}
	status.State = l.state(old.Status.State, p.reclaiming() || p.mayBeginPass())
	if p.savesSpaceForKeys(old.Status.State) {
		status.State = max(status.State, wire.DiskFull)
	}
	if p.starved() {
		status.State = max(status.State, wire.DiskStarved)
	}
	if l.Capacity > 0 && status.State < wire.DiskFull {
		status.Room = uint64(l.usableAfterReclaim())
	}
	if l.Capacity > 0 {
		status.Data, status.Spare = uint64(l.data), uint64(max(l.usableAfterReclaim()+l.slack(), 1))
	}
	p.plan.Status = status
}

// SetSpreading reports whether keys are moving to more partitions.
func (p *Planner) SetSpreading(spreading bool) { p.spreading = spreading }

// savesSpaceForKeys reports whether a full node stays full for the sake of keys that move to more partitions. Each
// compaction rewrites the largest snapshot, and lets only as many keys move as fit. If clients took that space,
// a large partition would be rewritten hundreds of times.
func (p *Planner) savesSpaceForKeys(before wire.DiskState) bool {
	l := &p.ledger
	return p.spreading && l.Capacity > 0 && before >= wire.DiskFull && l.usableAfterReclaim() < l.largest/4
}

func (p *Planner) decide() {
	p.cluster.needsLeftBehind = slices.ContainsFunc(p.replicas, func(u peer.DiskUse) bool { return u.NeedsLeftBehind })
	p.sizeReserve()
	p.reclaimIfShort()
	p.plan.Capacity = p.capacity()
	p.cluster.set(p.config.Self, p.plan.Capacity)
	p.advancePass()
	p.answerRequests()
	p.shareSpace()
	if p.lost {
		p.plan.Snapshots, p.plan.Renew = p.plan.Snapshots[:0], false
	}
}

func (p *Planner) isFull() bool { return p.plan.Status.State >= wire.DiskFull }

// starved reports whether the node has recently had no space for something that a group needs it to store.
func (p *Planner) starved() bool {
	fetchFails := p.now-p.fetchFailed < fetchRetryTime && slices.ContainsFunc(p.replicas, func(u peer.DiskUse) bool { return u.Starved })
	return fetchFails || p.now < p.starvedUntil
}

// sizeReserve decides what other programs and snapshot transfers must leave to compaction. The reserve gives nothing back
// while the node is full or is still starting, because another program might take it.
func (p *Planner) sizeReserve() {
	l := &p.ledger
	if l.Capacity == 0 {
		return
	}
	reserve := actors.Reserve{Bytes: l.base() + min(l.largest, maxSnapshotReserve), ForLogs: l.forLogs()}
	if !p.recovered || p.isFull() {
		reserve.Bytes = max(reserve.Bytes, l.Reserved)
	}
	if abs(reserve.Bytes-p.plan.Reserve.Bytes) > reserve.Bytes/16 || reserve.ForLogs != p.plan.Reserve.ForLogs {
		p.plan.Reserve = reserve
	}
	keep := l.debt + max(l.largest-maxSnapshotReserve, 0)
	if abs(keep-p.plan.KeepFree.Bytes) > l.base()/8 || keep == 0 {
		p.plan.KeepFree.Bytes = keep
	}
	p.plan.KeepFree.ForCaptures = 0
	if l.capturing > 0 {
		p.plan.KeepFree.ForCaptures = l.captureTotal - l.capturing + l.base()
	}
}

func abs[N int | int64](n N) N { return max(n, -n) }
