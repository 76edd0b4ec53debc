package space

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A ledger accounts for the files of a node at one moment. All sizes are in bytes. The free space of the volume is
// measured, so it covers every file, including the small ones that never go away. The other fields say which files
// will grow and which will be removed.
//
// The ledger divides the available space like this:
//
//	usable   new data may take it
//	slack    for writes that are under way when the node becomes full, and for commands that add no data
//	debt     for moving the data that is only in the journal into snapshots
//	largest  for writing the largest snapshot beside its predecessor
//	base     for deletions, votes and restarts when another program has filled the volume
//
// The usable space is negative once some of the slack is used.
type ledger struct {
	actors.Space

	// Sums of the fields of [peer.DiskUse]. Grown and deleted are the sums of the positive and the negative Growth.
	data, log, debt, grown, deleted, pending, recovered, unclaimed int64

	largest      int64 // the longest next snapshot
	largestAhead int64 // the same if everything that is pending adds as much data as it may
	journal      int64 // the current generation

	// These files are temporary.
	copied      int64 // the journal's next generation
	capturing   int64 // snapshots that are being written, and their predecessors until those are removed
	transferred int64 // snapshots that are being fetched, and obsolete ones that are still being sent

	captureTotal int64 // the value of capturing once these snapshots are complete
	unwritten    int64 // the part of capturing that may not have reached the disk yet
	overstated   int64 // the part of the temporary files that is not on the disk: see reconcile
}

// The base and the slack are each a sixteenth of the volume, up to these sizes.
const (
	maxBase  = 16 << 20
	maxSlack = 256 << 20
)

// maxSnapshotReserve limits what the reserve file holds for the largest snapshot, beside the base.
const maxSnapshotReserve = 256 << 20

// lowBytes is the least usable space that gives no warning, unless that is more than a fifth of the volume.
const lowBytes = 1 << 30

func newLedger(volume actors.Space, j journal.Size, t snapshot.Transfers, replicas []peer.DiskUse, pieceBytes int) ledger {
	l := ledger{Space: volume, journal: int64(j.Bytes), copied: int64(j.Extra), transferred: int64(t.Obsolete)}
	for i := range replicas {
		u := &replicas[i]
		l.data += int64(u.Next)
		l.log += int64(u.Log)
		l.debt += int64(u.Debt)
		l.grown += int64(max(u.Growth, 0))
		l.deleted += int64(max(-u.Growth, 0))
		l.pending += int64(u.Pending)
		l.recovered += int64(u.Recovered)
		l.largest = max(l.largest, int64(u.Next))
		l.unclaimed += int64(u.Unclaimed)
		l.largestAhead = max(l.largestAhead, int64(u.Next+u.Pending+u.Unclaimed))
		l.capturing += int64(u.Extra)
		if u.Busy {
			l.captureTotal += int64(max(u.Next, u.Extra))
			l.unwritten += int64(min(u.Extra, pieceBytes))
		}
		// A fetched snapshot replaces the replica's state. Only what it has beyond that state is new data.
		if f := slices.IndexFunc(t.Fetched[:], func(f snapshot.FetchedFile) bool { return f.Group == u.Group }); f >= 0 {
			l.transferred += int64(min(t.Fetched[f].Bytes, u.Next))
		}
	}
	return l
}

func (l *ledger) base() int64  { return min(l.Capacity/16, maxBase) }
func (l *ledger) slack() int64 { return min(l.Capacity/16, maxSlack) }

// forLogs returns how much space snapshots must leave to the journal. If the invariant is broken, writes wait during a
// compaction, so the journal needs less and the snapshots get another chance.
func (l *ledger) forLogs() int64 {
	if l.canCompact() {
		return l.base() / 2
	}
	return l.base() / 8
}

// forDeletions returns the last space, which leaders give only to deletions. A follower that catches up may use half of it.
// This space must also hold the snapshot that is left after the deletions, or they would free nothing. That snapshot can wait for
// temporary files to go, so they may occupy the last space.
func (l *ledger) forDeletions() int64 { return max(l.base(), min(l.largest, maxSnapshotReserve)) / 2 }

// shortBytes returns the length of the longest command that is granted although the journal has no space. Logs whose total
// length is below it are not worth a compaction.
func (l *ledger) shortBytes() int64 { return l.base() / 8 }

// temporary returns the space of the temporary files. Transfers may take long, so they count only as far as they occupy
// the space that is kept for the largest snapshot anyway.
func (l *ledger) temporary() int64 { return l.copied + l.capturing + min(l.transferred, l.largest) }

// available returns the space that the node can use once its temporary files are gone.
func (l *ledger) available() int64 { return l.Available() + l.temporary() - l.overstated }

// total returns the space that the node has for data and for its journal. Writes, snapshots and compactions only move
// space between its parts.
func (l *ledger) total() int64 { return l.available() + l.journal + l.data - l.grown + l.deleted }

// reconcile sets overstated by comparing the total with the total that is known from earlier ledgers, and returns the total
// to compare the next ledger with. Zero means that no total is known.
//
// A report may include a temporary file before it has reached the disk, or after it has been removed. The file's space then
// counts twice, which shows as a rise of the total. Only a ledger without temporary files can therefore measure the total.
func (l *ledger) reconcile(known int64) int64 {
	total, temporary := l.total(), l.temporary()
	switch {
	case l.Capacity == 0:
		return 0
	case temporary == 0 && abs(total-known) <= l.pending:
		// The journal reports pending bytes before or after they reach the disk, which explains the difference. Subtracting
		// them would hide that much space for as long as snapshots and compactions follow each other.
		return known
	case temporary == 0:
		return total - l.pending
	case known == 0:
		return 0
	}
	// Another program may have freed space. During a compaction, the gain may instead be the old generation of the journal.
	if total-temporary-known > l.slack() && l.copied == 0 {
		known = max(known, total-temporary-l.pending)
	}
	l.overstated = min(max(total-known, 0), temporary)
	return known
}

// usable returns the space that is not needed for anything else.
func (l *ledger) usable() int64 { return l.available() - l.base() - l.slack() - l.largest - l.debt }

// reclaimable returns how much the usable space grows when all replicas take snapshots and the journal is compacted.
func (l *ledger) reclaimable() int64 { return l.journal + l.deleted }

// usableAfterReclaim returns the usable space once all reclaimable space is free.
func (l *ledger) usableAfterReclaim() int64 { return l.usable() + l.reclaimable() }

// credit returns the usable space that writes may use. It includes some that is yet to be reclaimed, so that deletions count at
// once.
func (l *ledger) credit() int64 { return l.usable() + min(l.reclaimable(), l.slack()/2) }

// curable reports whether reclaiming would raise the credit, which already includes up to half a slack of reclaimable space.
func (l *ledger) curable() bool { return l.reclaimable() > l.slack()/2 }

// pendingCost returns how much usable space is gone if everything that is pending adds as much data as it may. Data counts
// for the journal and for a snapshot, and once more if its replica is or becomes the largest.
func (l *ledger) pendingCost() int64 { return 2*l.pending + l.unclaimed + l.largestAhead - l.largest }

// admit adds a grant to the pending bytes of a replica.
func (l *ledger) admit(u *peer.DiskUse, bytes int) {
	u.Pending += bytes
	l.pending += int64(bytes)
	l.largestAhead = max(l.largestAhead, int64(u.Next+u.Pending+u.Unclaimed))
}

// journalSpace returns how far commands that add no data may grow the journal. They may use the slack and a quarter of
// the base. The next quarter absorbs the errors of estimates.
func (l *ledger) journalSpace() int64 {
	return l.usable() - l.pendingCost() - l.overlap() + l.slack() + l.base()/4
}

// canCompact reports whether the invariant of the package holds.
func (l *ledger) canCompact() bool { return l.available() >= l.largest+l.debt+l.base()/2 }

// losesSpace reports whether the invariant is broken and a replica's snapshot would take more space than copying its log.
// The growth may be temporary, like a long reply that a session remembers, but no space would be left to replace the snapshot.
func (l *ledger) losesSpace(u *peer.DiskUse) bool {
	return l.Capacity > 0 && !l.canCompact() && u.Growth > 2*u.Log
}

// allowance returns the part of the slack that data may still take on a full node. Commands that drain a queue or a stream
// may need a little. The rest of the slack is left to the journal.
func (l *ledger) allowance() int64 { return max(min(l.usableAfterReclaim(), 0)+l.slack()*3/4, 0) }

// overlap returns how much more the temporary files take than the space that is kept for them.
func (l *ledger) overlap() int64 {
	snapshots := l.captureTotal + min(l.transferred, l.largest)
	return l.copied + l.unwritten + max(snapshots-l.largest-l.debt, 0)
}

// state returns the state of the disk. A node leaves its previous state only by a margin, so that the state does not flap.
// A node that lacks credit only until it has reclaimed its space is not full. Its writes wait instead, so that the warning
// comes before the first refusal.
func (l *ledger) state(before wire.DiskState, mayReclaim bool) wire.DiskState {
	low := min(l.Capacity/5, max(l.data, lowBytes))
	if before >= wire.DiskLow {
		low += low / 16
	}
	compacts := mayReclaim && l.canCompact()
	regainsBase, regainsSpace := compacts && l.usableAfterReclaim() > -l.slack(), compacts && l.usableAfterReclaim() > l.slack()
	switch {
	case l.Blocked:
		return wire.DiskBlocked
	case l.Capacity == 0:
		return wire.DiskOK
	case !regainsBase && l.available() < l.base()*3/4+min(l.largest, maxSnapshotReserve):
		return wire.DiskExhausted
	case !regainsSpace && l.credit() < 0:
		return wire.DiskFull
	case before >= wire.DiskFull && l.credit() < l.slack()/8:
		return wire.DiskFull
	case l.usableAfterReclaim() < low:
		return wire.DiskLow
	}
	return wire.DiskOK
}
