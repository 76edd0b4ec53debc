package journal

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A generation is one log of the journal. Compaction copies the live data into a new generation and removes the old
// one.
type generation struct {
	number      uint64
	log         string // its name on disk
	checkedAt   int    // bytes appended when generationDue last measured the live data
	bytes       int    // total size of its records
	copiedBytes int    // the part of bytes that was copied from earlier generations
	announced   bool   // peers have been warned of the coming compaction
	hasLost     bool   // it holds entries that an [Append] with Lost has discarded
	places      places
}

const logPrefix = "journal-"

func newGeneration(number uint64) generation {
	return generation{number: number, log: fmt.Sprintf("%s%d", logPrefix, number), places: places{}}
}

// append writes one record.
func (g *generation) append(disk actors.Disk, record []byte) {
	disk.AppendLog(g.log, record)
	g.bytes += len(record)
}

// write appends the records of a batcher, and returns them and their total size.
func (g *generation) write(disk actors.Disk, b *batcher) (records [][]byte, bytes int) {
	records, before := b.finish(), g.bytes
	for _, e := range b.placed {
		g.places.add(e, before)
	}
	clear(b.placed) // releases the entries
	b.placed = b.placed[:0]
	for _, record := range records {
		g.append(disk, record)
	}
	return records, g.bytes - before
}

// Exists reports whether the logs of a disk include a journal, even a damaged one.
func Exists(logs []string) bool { return len(generations(logs)) > 0 }

// generations returns the journal's generations among logs, newest first. It ignores other logs.
func generations(logs []string) []generation {
	var list []generation
	for _, log := range logs {
		digits, ours := strings.CutPrefix(log, logPrefix)
		number, err := strconv.ParseUint(digits, 10, 64)
		if g := newGeneration(number); ours && err == nil && number > 0 && g.log == log {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b generation) int {
		if a.number > b.number {
			return -1
		}
		return 1
	})
	return list
}

// A nextGeneration is the target of a compaction. It is written while the current generation still receives all
// appends:
//
//  1. The live data of each group is copied into it, piece by piece.
//  2. Appends of groups that have been copied go to both generations.
//  3. When all groups have been copied and no sync is running, it gets a completeRecord and becomes the current
//     generation. The next sync makes that durable.
//
// After a crash before that sync, recovery uses the previous generation, which still has all data.
type nextGeneration struct {
	generation
	open          bool
	outgrown      bool           // it missed an append for lack of space, and is removed after its running sync
	syncing       bool           // a copied piece is being synced
	lastSync      uint64         // number of its newest sync
	todo          []raft.GroupID // includes every group that is not fully copied
	appendedBytes int            // appended to the current generation since the last piece was copied
}

// isOpen reports whether n exists and can be written to.
func (n *nextGeneration) isOpen() bool { return n != nil && n.open && !n.outgrown }

// holds reports whether g has been fully copied to n.
func (n *nextGeneration) holds(g *group) bool {
	return n.isOpen() && g.copiedTo == n.number && g.fullyCopied
}

// complete reports whether all groups have been copied and synced.
func (n *nextGeneration) complete() bool { return n.isOpen() && !n.syncing && len(n.todo) == 0 }

// requestSnapshots asks peers for snapshots if the live data exceeds half of Config.GenerationBytes. It asks the
// largest groups first, until the remainder would fit in a quarter. A peer declines if its snapshot would be larger
// than its entries.
func (j *Journal) requestSnapshots(ctx actors.Context) {
	live := j.replay.liveBytes()
	if live <= j.config.GenerationBytes/2 {
		return
	}
	ids := j.replay.ids()
	slices.SortStableFunc(ids, func(a, b raft.GroupID) int {
		return cmp.Compare(j.replay.groups[b].bytes, j.replay.groups[a].bytes)
	})
	excess := live - j.config.GenerationBytes/4
	for _, id := range ids {
		g := j.replay.groups[id]
		if excess <= 0 || len(g.state.Entries) == 0 {
			return
		}
		excess -= g.bytes
		ctx.Mark(markAsked)
		ctx.Send(cmp.Or(g.sender, j.config.Owner), Compact{Group: id, IfNoLonger: true})
	}
}

// announceCopy warns the peers of large groups when the generation is a sixteenth of Config.GenerationBytes away from
// its limit, so that they can replace their entries with snapshots before these are copied. appended is the number of
// bytes appended to the generation so far.
func (j *Journal) announceCopy(ctx actors.Context, appended int) {
	lead := j.config.GenerationBytes / 16
	if j.current.announced || appended < j.growthLimit()-lead {
		return
	}
	j.current.announced = true
	for _, id := range j.replay.ids() {
		if g := j.replay.groups[id]; g.bytes > j.config.CopyBytes {
			ctx.Send(cmp.Or(g.sender, j.config.Owner), Compact{Group: id, IfShorter: true})
		}
	}
}

// The live data is measured sizeChecks times while a generation grows by [Config.GenerationBytes]. The generation is
// compacted early if it is at least obsoleteFactor times as large as its live data.
const (
	sizeChecks     = 4
	obsoleteFactor = 8
)

// growthLimit returns how many bytes may be appended to the current generation before it is compacted. Copying thus
// costs at most half a byte for each byte that is appended, however long the groups keep their entries.
func (j *Journal) growthLimit() int { return max(j.config.GenerationBytes, 2*j.current.copiedBytes) }

// generationDue reports whether to start the next generation, given the bytes appended to the current one. Startup has
// to read obsolete entries too, so they are dropped early when there is little live data to copy.
func (j *Journal) generationDue(appended int) bool {
	g := &j.current
	if appended >= j.growthLimit() {
		return appended-j.growthLimit() >= j.postponementBytes() || !(j.replacedAreNeeded() || j.archiveIsBehind())
	}
	if appended-g.checkedAt <= j.config.GenerationBytes/sizeChecks || j.replacedAreNeeded() || j.archiveIsBehind() {
		return false
	}
	g.checkedAt = appended
	return g.bytes >= obsoleteFactor*j.replay.liveBytes()
}

// openNext opens the log of the next generation.
func (j *Journal) openNext(disk actors.Disk) {
	j.highest++
	j.next = &nextGeneration{generation: newGeneration(j.highest)}
	disk.OpenLog(j.next.log)
}

// nextOpened writes the header and lists the groups to copy.
func (j *Journal) nextOpened(ctx actors.Context, m actors.LogOpened) {
	n := j.next
	assert(m.Log == n.log && len(m.Records) == 0, "a new log is not the one asked for, or not new")
	n.append(ctx.Disk(), appendHeader(nil, n.number, j.replay.lossy))
	n.open, n.todo = true, j.replay.ids()
}

// copyBuffers is how many times [Config.BufferBytes] a piece of the copy may have.
const copyBuffers = 3

// copyPiece copies some groups, or a part of one, and starts a sync. It is called only while no
// append is pending, so replay holds exactly what was written.
func (j *Journal) copyPiece(ctx actors.Context) {
	n := j.next
	size := max(j.config.CopyBytes, n.appendedBytes)
	if j.config.BufferBytes > 0 {
		size = min(size, copyBuffers*j.config.BufferBytes)
	}
	var piece []Change
	for bytesLeft := size; len(n.todo) > 0; {
		g := j.replay.groups[n.todo[0]]
		if g == nil || n.holds(g) {
			n.todo = n.todo[1:]
			continue
		}
		if j.loadForCopy(ctx, n.todo[0], size) || bytesLeft <= 0 { // the next piece is loaded while this one is synced
			break
		}
		// A piece must fit in one record, because its floor is valid only once all its entries have been replayed.
		c := g.nextPiece(n.todo[0], n.number, min(bytesLeft, entryBytesLimit(g.state.Snapshot, j.batcher.limit-1)))
		if !g.fullyCopied {
			ctx.Mark(markGroupCopiedInPieces)
		}
		bytesLeft -= sizeOf(c)
		j.batcher.add(c)
		piece = append(piece, c)
	}
	if len(piece) == 0 && j.loadsForCopy {
		return
	}
	n.appendedBytes = 0
	n.write(ctx.Disk(), &j.batcher)
	j.releaseCopied(piece)
	n.lastSync++
	if n.lastSync == 2 {
		ctx.Mark(markCopiedInPieces)
	}
	n.syncing = true
	ctx.Disk().SyncLog(n.log, n.lastSync)
}

// nextPiece returns the next part of g to copy to the given generation. It holds as many of the remaining entries as
// fit in bytesLeft and have their data, but at least one.
func (g *group) nextPiece(id raft.GroupID, generation uint64, bytesLeft int) Change {
	if g.tombstone != nil {
		g.copiedTo, g.fullyCopied = generation, true
		return Change{Append: Append{Group: id}, Tombstone: g.tombstone}
	}
	if g.copiedTo != generation {
		g.copiedTo, g.copied, g.copiedFloor = generation, g.state.Snapshot.Index, g.state.Floor
		g.copiedBytes = 0
	}
	c := Change{Append: Append{Group: id, Save: raft.Save{
		Vote: g.state.Vote, Snapshot: g.state.Snapshot, Commit: g.state.Commit, Damaged: g.state.Damaged,
	}}}
	rest := g.state.Entries[g.copied-g.state.Snapshot.Index:]
	if len(rest) > 0 {
		n := 1
		for bytesLeft -= sizeOfEntry(rest[0]); n < len(rest) && bytesLeft >= sizeOfEntry(rest[n]) && !rest[n].IsReleased(); n++ {
			bytesLeft -= sizeOfEntry(rest[n])
		}
		c.Save.Entries, c.before = rest[:n], g.termAt(g.copied)
		g.copied += raft.Index(n)
		for _, e := range c.Save.Entries {
			g.copiedBytes += entryBytes(e)
		}
	}
	g.fullyCopied = g.copied == g.last()
	c.Save.Floor = g.floorOfCopy()
	return c
}

// floorOfCopy returns the floor to store with the part of g that has been copied so far. The group's log may have
// reached its floor since the first piece was copied, while the copy has not reached it yet.
func (g *group) floorOfCopy() raft.Floor {
	if end := max(g.copied, g.state.Snapshot.Index); !g.copiedFloor.ReachedBy(end, g.termAt(end)) {
		return g.copiedFloor
	}
	return g.state.Floor
}

// switchGeneration marks the next generation as complete and makes it the current one. The following write is the first
// that goes only to the new generation, and its sync makes the switch durable.
func (j *Journal) switchGeneration(ctx actors.Context) {
	n := j.next
	ctx.Mark(markSwitched)
	n.append(ctx.Disk(), appendComplete(nil))
	n.copiedBytes = n.bytes
	if j.recovery != nil {
		j.retire(ctx, j.unusedLogs(), true)
	} else {
		j.retire(ctx, []string{j.current.log}, j.current.hasLost)
		j.space.replaced = j.current.bytes
	}
	j.current, j.next, j.switched = n.generation, nil, true
}
