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

// A generation is one of the logs that make up the journal.
type generation struct {
	number      uint64
	log         string // its name on disk
	checkedAt   int    // bytes that had been appended when it was last seen how much of it is needed
	bytes       int    // of its records
	copiedBytes int    // of those among them that repeat what earlier generations held
	announced   bool   // peers know that it is going to be copied
}

const logPrefix = "journal-"

func newGeneration(number uint64) generation {
	return generation{number: number, log: fmt.Sprintf("%s%d", logPrefix, number)}
}

// append writes one record.
func (g *generation) append(disk actors.Disk, record []byte) {
	disk.AppendLog(g.log, record)
	g.bytes += len(record)
}

// write writes some records and returns how many bytes that took.
func (g *generation) write(disk actors.Disk, records [][]byte) int {
	before := g.bytes
	for _, record := range records {
		g.append(disk, record)
	}
	return g.bytes - before
}

// Exists reports whether there is a journal among the logs of a disk, be it damaged.
func Exists(logs []string) bool { return len(generations(logs)) > 0 }

// generations returns the generations among logs, the newest first. Other logs are
// not the journal's.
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

// A nextGeneration is being written while the current one still takes all appends:
//
//  1. What is still needed of each group is copied into it, piece by piece.
//  2. Appends of groups that have been copied go to both generations.
//  3. When all groups have been copied and no sync runs, it gets the record that completes it
//     and becomes the current one. The next sync makes that durable.
//
// After a crash before that sync the generation before it counts, which has everything.
type nextGeneration struct {
	generation
	open          bool
	outgrown      bool           // it has missed an append for lack of space, and is removed once no sync of it runs
	syncing       bool           // a sync of a piece runs
	lastSync      uint64         // number of the newest one
	todo          []raft.GroupID // all groups that are not fully copied, and perhaps others
	appendedBytes int            // to the current generation, since the last piece
}

// isOpen reports whether n exists and can be written to.
func (n *nextGeneration) isOpen() bool { return n != nil && n.open && !n.outgrown }

// holds reports whether g has been fully copied to n.
func (n *nextGeneration) holds(g *group) bool {
	return n.isOpen() && g.copiedTo == n.number && g.fullyCopied
}

// complete reports whether all groups have been copied, and that is durable.
func (n *nextGeneration) complete() bool { return n.isOpen() && !n.syncing && len(n.todo) == 0 }

// requestSnapshots asks for snapshots if all groups together take more than half a generation.
// It asks the groups that take most, as many as it needs to halve that. A group with a large state declines.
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

// announceCopy gives peers the last sixteenth of a generation to replace their entries by
// snapshots, unless there is little to copy. So many bytes were appended to that generation.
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

// A generation is weighed each time it has grown by a part of [Config.GenerationBytes], and ends if it
// is so many times as long as its copy would be.
const (
	sizeChecks     = 4
	obsoleteFactor = 8
)

// growthLimit returns how much is appended to the current generation before it ends. Copying thus costs at most half
// a byte for each byte that is appended, however long the groups keep their entries.
func (j *Journal) growthLimit() int { return max(j.config.GenerationBytes, 2*j.current.copiedBytes) }

// generationDue reports whether to begin the next generation, now that so many bytes were appended to
// this one. A start reads obsolete entries, too, so they go early where that is cheap.
func (j *Journal) generationDue(appended int) bool {
	g := &j.current
	if appended >= j.growthLimit() {
		return true
	}
	if appended-g.checkedAt <= j.config.GenerationBytes/sizeChecks {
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

// copyPiece copies some groups, or a part of one, and starts a sync. It is called only while no
// append is pending, so replay holds exactly what was written.
func (j *Journal) copyPiece(ctx actors.Context) {
	n := j.next
	room := max(j.config.CopyBytes, n.appendedBytes)
	n.appendedBytes = 0
	for room > 0 && len(n.todo) > 0 {
		g := j.replay.groups[n.todo[0]]
		if g == nil || n.holds(g) {
			n.todo = n.todo[1:]
			continue
		}
		// A piece must fit into one record, because its floor is right only after its last entry.
		c := g.nextPiece(n.todo[0], n.number, min(room, entryRoom(g.state.Snapshot, j.batcher.limit-1)))
		if !g.fullyCopied {
			ctx.Mark(markGroupCopiedInPieces)
		}
		room -= sizeOf(c)
		j.batcher.add(c)
	}
	n.write(ctx.Disk(), j.batcher.finish())
	n.lastSync++
	if n.lastSync == 2 {
		ctx.Mark(markCopiedInPieces)
	}
	n.syncing = true
	ctx.Disk().SyncLog(n.log, n.lastSync)
}

// nextPiece returns what is to be copied next of g to a generation: one entry, and more as far
// as there is room.
func (g *group) nextPiece(id raft.GroupID, generation uint64, room int) Change {
	if g.tombstone != nil {
		g.copiedTo, g.fullyCopied = generation, true
		return Change{Append: Append{Group: id}, Tombstone: g.tombstone}
	}
	if g.copiedTo != generation {
		g.copiedTo, g.copied, g.copiedFloor = generation, g.state.Snapshot.Index, g.state.Floor
		g.copiedBytes = 0
	}
	c := Change{Append: Append{Group: id, Save: raft.Save{
		Vote: g.state.Vote, Snapshot: g.state.Snapshot, Damaged: g.state.Damaged,
	}}}
	rest := g.state.Entries[g.copied-g.state.Snapshot.Index:]
	if len(rest) > 0 {
		n := 1
		for room -= sizeOfEntry(rest[0]); n < len(rest) && room >= sizeOfEntry(rest[n]); n++ {
			room -= sizeOfEntry(rest[n])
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

// floorOfCopy returns the floor that belongs to what has been copied of g so far. The log may
// have reached its floor since the first piece was copied, and the copy not yet.
func (g *group) floorOfCopy() raft.Floor {
	if end := max(g.copied, g.state.Snapshot.Index); !g.copiedFloor.ReachedBy(end, g.termAt(end)) {
		return g.copiedFloor
	}
	return g.state.Floor
}

// switchGeneration completes the next generation and goes on there. The write that follows is
// the first that goes there alone, and its sync makes the generation count.
func (j *Journal) switchGeneration(ctx actors.Context) {
	n := j.next
	ctx.Mark(markSwitched)
	n.append(ctx.Disk(), appendComplete(nil))
	n.copiedBytes = n.bytes
	if j.recovery != nil {
		j.obsolete = j.unusedLogs()
	} else {
		j.obsolete, j.space.replaced = []string{j.current.log}, j.current.bytes
	}
	j.current, j.next = n.generation, nil
}
