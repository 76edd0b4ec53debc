package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A recovery holds the state of opening the journal, which has these steps:
//
//  1. List the generations and open the newest. If there is none, the journal is new. Any error other than corruption
//     halts the node, which must not vote without its saved state.
//  2. Replay the generation's records. A record that is malformed or inconsistent halts the node, because its valid
//     checksum means that a bug wrote it.
//  3. If the generation is complete and no log was damaged, use it and remove the others.
//  4. If it is incomplete or damaged, open the previous generation. If there is none and no log was damaged, halt the
//     node, because an incomplete generation always has a predecessor.
//  5. After damage, replay the readable records of all opened generations, oldest first, as far as they are consistent.
//  6. Write the result as a new generation. The damaged logs are kept until their groups are repaired: see kept.go.
type recovery struct {
	unopened []generation // newest first
	opened   []logContent // the incomplete or damaged logs and those needed to repair them; newest first
	damage   error        // the corruption error of a log, or nil
	scan     *scan        // of the log that is being opened
	// whole says that the records of opened logs are kept, because they are needed to repair damage or the disk cannot scan.
	whole bool
}

// A logContent is what was read from one log.
type logContent struct {
	generation
	records [][]byte
}

func (j *Journal) logsListed(ctx actors.Context, m actors.LogsListed) {
	if m.Err != nil {
		j.fail(ctx, fmt.Errorf("list logs: %w", m.Err))
		return
	}
	list := generations(m.Logs) // step 1
	if len(list) == 0 {
		list = []generation{newGeneration(1)}
	}
	j.highest = list[0].number
	j.recovery.unopened, j.recovery.whole = list, j.config.LongEntryBytes == 0
	j.openFirst(ctx.Disk())
}

// openFirst opens the newest generation that has not been opened.
func (j *Journal) openFirst(disk actors.Disk) {
	r := j.recovery
	r.scan = j.newScan(r.unopened[0].number)
	if r.whole {
		disk.OpenLog(r.scan.log)
	} else {
		disk.(actors.Rereader).ScanLog(r.scan.log, r.scan.add)
	}
}

// reopenWhole starts again with the logs that were only scanned.
func (j *Journal) reopenWhole(disk actors.Disk) {
	r := j.recovery
	for _, content := range slices.Backward(r.opened) {
		r.unopened = slices.Insert(r.unopened, 0, content.generation)
	}
	r.opened = nil
	j.openFirst(disk)
}

// logOpened decides what to do with a log that was opened for recovery.
func (j *Journal) logOpened(ctx actors.Context, m actors.LogOpened) {
	r := j.recovery
	if m.Err != nil && (r == nil || j.next != nil || !errors.Is(m.Err, actors.ErrCorrupt)) {
		j.fail(ctx, fmt.Errorf("open log %s: %w", m.Log, m.Err))
		return
	}
	if j.next != nil {
		j.nextOpened(ctx, m)
		return
	}
	if m.Err != nil && !r.whole {
		r.whole = true
		if len(r.opened) > 0 {
			j.reopenWhole(ctx.Disk())
			return
		}
	}
	content := logContent{r.unopened[0], m.Records}
	r.unopened = r.unopened[1:]
	if m.Repaired > 0 {
		ctx.Mark(markTailRepaired)
		ctx.Log().Info("truncated an incomplete write at the end of the journal", "log", m.Log, "bytes", m.Repaired)
	}
	complete := false
	if m.Err != nil {
		ctx.Log().Error("the journal is damaged: synced data is corrupt or missing", "log", m.Log,
			"records", len(m.Records), "holes", len(m.Holes), "error", m.Err)
		r.damage = m.Err
	} else {
		if err := r.scan.finish(m.Records, len(r.opened) == 0); err != nil { // step 2
			j.fail(ctx, fmt.Errorf("log %s: %w", m.Log, err))
			return
		}
		if complete = r.scan.replay.complete; complete && r.damage == nil { // step 3
			j.useGeneration(ctx, r.scan)
			return
		}
	}
	r.opened = append(r.opened, content)
	switch {
	case !complete && len(r.unopened) > 0: // step 4
		j.openFirst(ctx.Disk())
	case r.damage != nil:
		j.salvage(ctx)
	default:
		j.fail(ctx, fmt.Errorf("log %s: %w: no generation is complete", m.Log, ErrMalformed))
	}
}

// useGeneration finishes recovery with the newest complete generation. It removes the newer generations, which were
// never finished, and the older ones, unless an earlier process may have kept them.
func (j *Journal) useGeneration(ctx actors.Context, s *scan) {
	if len(j.recovery.opened) > 0 {
		ctx.Mark(markUnfinishedDropped)
	}
	if len(j.recovery.unopened) > 0 {
		ctx.Mark(markReplacedLeft)
	}
	j.current, j.replay = s.generation, &s.replay
	unused, unfinished := j.unusedLogs(), len(j.recovery.opened)
	j.retire(ctx, unused[:unfinished], false)
	j.retire(ctx, unused[unfinished:], true)
	j.removeObsolete(ctx.Disk())
	if s.records == 0 {
		j.current.append(ctx.Disk(), appendHeader(nil, s.number, false))
	}
	j.finishRecovery(ctx)
}

// unusedLogs returns the logs that recovery found and that will not become the current generation.
func (j *Journal) unusedLogs() (list []string) {
	for _, i := range j.recovery.opened {
		list = append(list, i.log)
	}
	for _, g := range j.recovery.unopened {
		list = append(list, g.log)
	}
	return list
}

// salvage replays the readable records of damaged logs and starts copying the result into a new generation. The journal
// accepts appends once that generation is durable.
func (j *Journal) salvage(ctx actors.Context) {
	r := j.recovery
	ctx.Mark(markSalvaged)
	j.replay = &Replay{lossy: true}
	for n := len(r.opened) - 1; n >= 0; n-- { // step 5
		for k, record := range r.opened[n].records {
			if err := j.replay.salvage(record); err != nil {
				j.fail(ctx, fmt.Errorf("log %s: readable record %d: %w", r.opened[n].log, k+1, err))
				return
			}
		}
	}
	for _, id := range j.expected {
		if j.replay.groups[id] == nil {
			j.replay.group(id).state.Damaged = true
		}
	}
	j.openNext(ctx.Disk()) // step 6
}

// Expect registers a group that must be marked as damaged if this startup finds damage, even if none of the group's
// records survive. It must be called before the journal starts.
func (j *Journal) Expect(g raft.GroupID) { j.expected = append(j.expected, g) }

// finishRecovery sends [Recovered] to the owner.
func (j *Journal) finishRecovery(ctx actors.Context) {
	for _, g := range j.replay.groups { // any order: the groups are independent
		g.cloneData()
	}
	found := j.recovery.damage != nil
	j.recovery = nil
	// Ask peers for snapshots halfway through a generation, so that most entries are replaced before they have to be
	// copied. Ask immediately if the journal already holds too much live data.
	j.sinceCompact = max(j.config.GenerationBytes/2, j.replay.liveBytes())
	ctx.Send(j.config.Owner, Recovered{States: j.replay.States(), Damaged: j.replay.lossy, NewlyDamaged: found})
}

// salvage replays a record from a log that has lost other records, and skips the parts that depend on them. It marks
// every group as damaged, because the lost records may have held later votes or entries. An error means that the record
// is malformed.
func (r *Replay) salvage(record []byte) error {
	_, err := decode(record, func(c Change) error {
		switch {
		case c.Tombstone != nil:
			r.salvageTombstone(c)
			return nil
		case c.Lost:
			delete(r.groups, c.Group)
		}
		r.group(c.Group).salvage(c)
		return nil
	})
	return err
}

// salvageTombstone replays a removal and marks the tombstone as damaged, because lost records may show that the replica
// was added again and voted.
func (r *Replay) salvageTombstone(c Change) {
	t := *c.Tombstone
	t.Damaged = true
	if g := r.groups[c.Group]; g.exists() {
		t.Vote = newest(g.state.Vote, t.Vote)
	}
	c.Tombstone = &t
	r.put(c.Group, newTombstone(c))
}

func (g *group) salvage(c Change) {
	g.state.Damaged = true
	g.state.Floor = c.Save.Floor
	g.state.Vote = newest(g.state.Vote, c.Save.Vote)
	if s := c.Save.Snapshot; s.Index > g.state.Snapshot.Index {
		g.compact(s)
	}
	g.merge(c.before, c.Save.Entries)
}

// merge adds the entries that connect to this log. before is the term of the entry that precedes them. Two logs with
// the same term at the same index are equal up to that index (log matching, §5.3). So merge can tell whether the
// entries belong here even though earlier records are lost. It keeps existing entries that follow matching ones.
func (g *group) merge(before raft.Term, entries []raft.Entry) {
	for i, e := range entries {
		known := e.Index <= g.state.Snapshot.Index || g.matchTerm(e.Index, e.Term)
		if !known {
			if g.matchTerm(e.Index-1, before) {
				g.truncateAndAppend(entries[i:])
			}
			return
		}
		before = e.Term
	}
}

// newest returns the later of two votes.
func newest(a, b raft.Vote) raft.Vote {
	if b.Term > a.Term || (b.Term == a.Term && a.For == raft.None) {
		return b
	}
	return a
}
