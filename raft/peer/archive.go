package peer

import (
	"sort"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// While the cluster has an archive, every replica keeps the entries that a snapshot replaces until the archive has them.
// They are outside the Raft log, so they delay neither snapshots nor writes. When memory is short, the data of long
// entries is left to the journal, and then the oldest entries are dropped.

// ArchiveLimits is the part of [LogLimits] that concerns the archive. The zero value keeps no entries for it.
type ArchiveLimits struct {
	// Bytes is how far the kept entries may raise the memory of the log and the snapshot.
	Bytes int
	// Reached is a stamp up to which the archive is probably complete. It counts only until the archive itself sends a
	// notice, which earlier releases never do.
	Reached raft.Stamp
}

// LogGrowth reports to a peer's owner what the entries since the last report would need if they were kept for the archive.
type LogGrowth struct {
	// Memory is without the data of long entries, and Disk is the length of all entries.
	Memory, Disk int
}

// growthReportBytes is the least sum of a [LogGrowth].
const growthReportBytes = 32 << 10

// archiveState is what a peer keeps for the archive.
type archiveState struct {
	archived raft.Index // the last notice, or zero

	entries  []raft.Entry // consecutive
	bytes    int          // their memory
	long     int          // how many of them are long
	released int          // how many of the first entries have no data left to release

	counted raft.Index // the last entry in growth
	growth  LogGrowth
}

// from returns the kept entries from an index on, or nil if that entry is not kept.
func (a *archiveState) from(i raft.Index) []raft.Entry {
	if len(a.entries) == 0 || i < a.entries[0].Index || i > a.entries[len(a.entries)-1].Index {
		return nil
	}
	return a.entries[i-a.entries[0].Index:]
}

// unarchived returns the entries that the archive lacks among some consecutive entries.
func (p *Peer) unarchived(entries []raft.Entry) []raft.Entry {
	return entries[sort.Search(len(entries), func(i int) bool { return p.archiveLacks(entries[i]) }):]
}

func (p *Peer) archiveLacks(e raft.Entry) bool {
	if p.archive.archived != 0 {
		return e.Index > p.archive.archived
	}
	return e.Stamp > p.memory.limits.Archive.Reached
}

// keepForArchive keeps the entries up to an index that the archive lacks. It is called before they are compacted.
func (p *Peer) keepForArchive(ctx actors.Context, upTo raft.Index) {
	a, first := &p.archive, p.status.First
	if p.memory.limits.Archive.Bytes == 0 || upTo < first {
		return
	}
	for _, e := range p.unarchived(p.replica.Committed(first, upTo)) {
		if n := len(a.entries); n > 0 && e.Index <= a.entries[n-1].Index {
			continue
		} else if n > 0 && e.Index > a.entries[n-1].Index+1 { // a fetched snapshot has skipped entries
			p.dropKept(n)
		}
		a.entries = append(a.entries, e)
		p.countKept(e, 1)
	}
	if len(a.entries) > 0 {
		ctx.Mark(markKeptForArchive)
	}
}

// countKept adds an entry to the sums, or subtracts it if sign is -1.
func (p *Peer) countKept(e raft.Entry, sign int) {
	p.archive.bytes += sign * (raft.EntryMemoryBytes + len(e.Data))
	if e.IsLong(p.config.Raft.LongEntryBytes) {
		p.archive.long += sign
	}
}

// dropKept drops the n oldest entries.
func (p *Peer) dropKept(n int) {
	a := &p.archive
	for _, e := range a.entries[:n] {
		p.countKept(e, -1)
	}
	clear(a.entries[:n])
	a.entries, a.released = a.entries[n:], max(a.released-n, 0)
	if len(a.entries) == 0 {
		a.entries = nil
	}
}

// limitKept drops the entries that are archived, and keeps the others within the memory that the log leaves.
func (p *Peer) limitKept() {
	a, m := &p.archive, &p.memory
	if len(a.entries) == 0 {
		return
	}
	p.dropKept(len(a.entries) - len(p.unarchived(a.entries)))
	limit := max(m.limits.Archive.Bytes-m.log.Long-m.log.Fixed-p.preservedBytes(), 0)
	for ; a.bytes > limit && a.released < len(a.entries); a.released++ {
		if e := &a.entries[a.released]; e.IsLong(p.config.Raft.LongEntryBytes) {
			a.bytes -= len(e.Data)
			*e = e.WithoutData()
		}
	}
	for a.bytes > limit {
		p.dropKept(1)
	}
}

// archiveNeedsFrom returns the [journal.Release.ArchiveFrom]. Released entries in the log count too, because a snapshot
// may replace them in the middle of the journal's compaction.
func (p *Peer) archiveNeedsFrom() raft.Index {
	const precision = 1 << 10 // saves messages while the oldest entries are being dropped
	a, first := &p.archive, p.status.First
	if p.memory.limits.Archive.Bytes == 0 {
		return 0
	}
	if a.long > 0 {
		return max(a.entries[0].Index/precision*precision, 1)
	}
	last := min(p.memory.release.UpTo, p.applied)
	if last >= first && p.archiveLacks(p.replica.Committed(last, last)[0]) {
		return first
	}
	return 0
}

// reportGrowth counts the newly applied entries. It leaves out the entries that the replica replays at startup.
func (p *Peer) reportGrowth(ctx actors.Context) {
	a := &p.archive
	if p.memory.limits.Archive.Bytes == 0 || a.counted == 0 {
		a.counted = p.status.Last
		return
	}
	first := max(a.counted+1, p.status.First)
	if first > p.applied {
		return
	}
	for _, e := range p.replica.Committed(first, p.applied) {
		a.growth.Memory += raft.EntryMemoryBytes
		a.growth.Disk += raft.EntryOverhead + e.Len()
		if !e.IsLong(p.config.Raft.LongEntryBytes) {
			a.growth.Memory += e.Len()
		}
	}
	a.counted = p.applied
	if a.growth.Memory+a.growth.Disk >= p.config.Scale.Bytes(growthReportBytes) {
		ctx.Send(p.config.Owner, a.growth)
		a.growth = LogGrowth{}
	}
}
