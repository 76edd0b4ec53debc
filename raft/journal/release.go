package journal

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// The data of long entries may leave memory while it is in the journal: see [raft.Replica.Release]. Each generation
// therefore remembers where it holds that data, and the journal reads it again for peers and for its own compaction.

// Release tells the journal what a peer has done with [raft.Replica.Release]. It has no reply.
type Release struct {
	Group raft.GroupID
	// UpTo is the index up to which the peer has released all long entries.
	UpTo raft.Index
	// NeedsReplaced says that the peer is still sending released entries that its snapshot has replaced. The journal then
	// postpones its compaction for a while, unless disk space is short.
	NeedsReplaced bool
	// BacklogBytes, with NeedsReplaced, lets the journal grow that much beyond its limit, if that is more than it would anyway.
	BacklogBytes int
	// ArchiveFrom, unless zero, says that the archive lacks long entries from about this index on. The journal then also
	// postpones its compaction, but never a [Renew] for lack of space.
	ArchiveFrom raft.Index
}

// Load asks for the data of released entries. The reply is [Loaded].
type Load struct {
	Group raft.GroupID
	// Entries may include entries that have their data.
	Entries []raft.Entry
}

// Loaded answers [Load].
type Loaded struct {
	Group   raft.GroupID
	Entries []raft.Entry
	// Gone says that the entries still lack their data, because one of them was replaced and has left the journal.
	Gone bool
}

// A place is where a generation holds the data of a long entry.
type place struct {
	index  raft.Index
	term   raft.Term
	offset int64
	sum    uint32 // the checksum of the data, because the log's checksums cover only whole records
}

// places holds the places of each group, sorted by index. It may include entries that have been replaced.
type places map[raft.GroupID][]place

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A placedEntry is a long entry whose data is at an offset of some consecutive records.
type placedEntry struct {
	group  raft.GroupID
	entry  raft.Entry
	offset int
}

// add records the place of an entry whose offset is relative to base.
func (p places) add(e placedEntry, base int) {
	list := p[e.group]
	for len(list) > 0 && list[len(list)-1].index >= e.entry.Index {
		list = list[:len(list)-1]
	}
	p[e.group] = append(list, place{e.entry.Index, e.entry.Term, int64(base + e.offset), crc32.Checksum(e.entry.Data, castagnoli)})
}

func (p places) search(g raft.GroupID, i raft.Index) (int, bool) {
	return slices.BinarySearchFunc(p[g], i, func(at place, i raft.Index) int { return cmp.Compare(at.index, i) })
}

func (p places) find(g raft.GroupID, e raft.Entry) (place, bool) {
	if i, found := p.search(g, e.Index); found && p[g][i].term == e.Term {
		return p[g][i], true
	}
	return place{}, false
}

// forget removes the places of a group up to an index.
func (p places) forget(g raft.GroupID, upTo raft.Index) {
	if i, _ := p.search(g, upTo+1); i > 0 {
		p[g] = slices.Clone(p[g][i:])
	}
}

// release drops the data of the long entries up to an index.
func (g *group) release(upTo raft.Index, longEntryBytes int) {
	first := g.state.Snapshot.Index + 1
	for i := max(g.releasedTo+1, first); i <= min(upTo, g.last()); i++ {
		if e := &g.state.Entries[i-first]; e.IsLong(longEntryBytes) {
			*e = e.WithoutData()
		}
		g.releasedTo = i
	}
}

func (j *Journal) release(m Release) {
	if g := j.replay.groups[m.Group]; g.exists() {
		g.release(m.UpTo, j.config.LongEntryBytes)
		g.needsReplaced, g.backlogBytes, g.archiveFrom = m.NeedsReplaced, m.BacklogBytes, m.ArchiveFrom
	}
}

// replacedAreNeeded reports whether a compaction would remove entries that a peer is still sending.
func (j *Journal) replacedAreNeeded() bool {
	for _, g := range j.replay.groups { // any order: any such group will do
		if g.needsReplaced {
			return true
		}
	}
	return false
}

// postponementBytes returns how far the journal may grow beyond its limit while replaced entries are needed.
func (j *Journal) postponementBytes() int {
	bytes := j.growthLimit()
	for _, g := range j.replay.groups { // any order: a maximum
		if g.exists() && g.needsReplaced {
			bytes = max(bytes, g.backlogBytes)
		}
	}
	return bytes
}

// archiveIsBehind reports whether a compaction could remove entries that the archive lacks.
func (j *Journal) archiveIsBehind() bool {
	for _, g := range j.replay.groups { // any order: any such group will do
		if g.exists() && g.archiveFrom != 0 {
			return true
		}
	}
	return false
}

// lastUnneeded returns the last entry that the peer will not load after its next snapshot.
func (g *group) lastUnneeded() raft.Index {
	if g.archiveFrom != 0 {
		return min(g.state.Snapshot.Index, g.archiveFrom-1)
	}
	return g.state.Snapshot.Index
}

// A load waits for the data of released entries. The journal reads for one load at a time.
type load struct {
	Load
	to      actors.Ref // zero if the entries are for the next generation
	reading []place    // the places that are being read, or nil
}

// startLoads starts to read for the first load, unless that is under way.
func (j *Journal) startLoads(ctx actors.Context) {
	for len(j.loads) > 0 && j.loads[0].reading == nil {
		l := &j.loads[0]
		var extents []actors.Extent
		gone := false
		for _, e := range l.Entries {
			if e.IsReleased() {
				at, found := j.current.places.find(l.Group, e)
				gone = gone || !found
				l.reading, extents = append(l.reading, at), append(extents, actors.Extent{Offset: at.offset, Length: e.Len()})
			}
		}
		if gone || len(extents) == 0 {
			j.finishLoad(ctx, Loaded{Group: l.Group, Entries: l.Entries, Gone: gone})
		} else {
			ctx.Disk().(actors.Rereader).RereadLog(j.current.log, extents)
		}
	}
}

// logReread completes the first load. If a compaction has removed the log meanwhile, the load starts again.
func (j *Journal) logReread(ctx actors.Context, m actors.LogReread) {
	l := &j.loads[0]
	switch {
	case m.Err != nil && m.Log != j.current.log:
		l.reading = nil
		return
	case m.Err != nil:
		j.fail(ctx, fmt.Errorf("read log %s: %w", m.Log, m.Err))
		return
	}
	entries, next := slices.Clone(l.Entries), 0
	for i, e := range entries {
		if !e.IsReleased() {
			continue
		}
		if crc32.Checksum(m.Data[next], castagnoli) != l.reading[next].sum {
			j.fail(ctx, fmt.Errorf("read log %s: entry %d of group %d: %w: restart the node to repair it", m.Log, e.Index, l.Group, actors.ErrCorrupt))
			return
		}
		entries[i] = e.WithData(m.Data[next])
		next++
	}
	j.finishLoad(ctx, Loaded{Group: l.Group, Entries: entries})
}

// continueCopy only causes another turn.
type continueCopy struct{}

func (j *Journal) finishLoad(ctx actors.Context, m Loaded) {
	to := j.loads[0].to
	j.loads = slices.Delete(j.loads, 0, 1)
	if to != (actors.Ref{}) {
		ctx.Send(to, m)
		return
	}
	j.loadsForCopy = false
	g := j.replay.groups[m.Group]
	if m.Gone || !g.exists() {
		ctx.Send(ctx.Self(), continueCopy{})
		return
	}
	for _, e := range m.Entries {
		if e.Index > g.state.Snapshot.Index && g.matchTerm(e.Index, e.Term) {
			g.state.Entries[e.Index-g.state.Snapshot.Index-1] = e
		}
	}
}

// uncopied returns the entries that the given generation lacks.
func (g *group) uncopied(generation uint64) []raft.Entry {
	if g.copiedTo != generation || g.tombstone != nil {
		return g.state.Entries
	}
	return g.state.Entries[g.copied-g.state.Snapshot.Index:]
}

// loadForCopy reports whether the next entry of a group to copy is released. It then loads about maxBytes of entries.
func (j *Journal) loadForCopy(ctx actors.Context, id raft.GroupID, maxBytes int) bool {
	rest := j.replay.groups[id].uncopied(j.next.number)
	if len(rest) == 0 || !rest[0].IsReleased() {
		return false
	}
	ctx.Mark(markLoadedForCopy)
	j.loadsForCopy = true
	j.loads = append(j.loads, load{Load: Load{Group: id, Entries: slices.Clone(rest[:fitting(rest, maxBytes)])}})
	return true
}

// releaseCopied releases the entries again that were loaded for a piece of the copy.
func (j *Journal) releaseCopied(piece []Change) {
	for _, c := range piece {
		for i, e := range c.Save.Entries { // they are the group's own
			if e.Index <= j.replay.groups[c.Group].releasedTo && e.IsLong(j.config.LongEntryBytes) {
				c.Save.Entries[i] = e.WithoutData()
			}
		}
	}
}
