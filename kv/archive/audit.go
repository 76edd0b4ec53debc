package archive

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// An audit finds the files that were removed, truncated or replaced while a follower runs. Each pass reads the ends of
// the files of the newest generation, and of one older generation in turn.
type audit struct {
	todo   []segmentID
	passes int
	nextAt time.Duration
	// repairPause delays the base after a loss. It grows, because a program may be removing every file.
	repairPause time.Duration
}

// auditsPerTick limits how long an audit delays the copying of logs.
const auditsPerTick = 8

func (f *Follower) auditSome() {
	a := &f.audit
	if len(a.todo) == 0 && f.ctx.Now() >= a.nextAt {
		f.planAudit()
	}
	for range min(auditsPerTick, len(a.todo)) {
		id := a.todo[0]
		a.todo, a.nextAt = a.todo[1:], f.ctx.Now()+f.config.Tuning.AuditInterval
		f.auditSegment(id)
	}
}

func (f *Follower) planAudit() {
	a := &f.audit
	for _, t := range f.tasks {
		f.history.extend(t.writer.id, t.writer.state.last)
	}
	a.passes++
	newest := len(f.history.kept) - 1
	for i, g := range slices.Backward(f.history.kept) {
		if i != newest && i != a.passes%newest {
			continue
		}
		for sequence := range g.last.sequence {
			a.todo = append(a.todo, segmentID{g.last.generationID, sequence + 1})
		}
	}
}

func (f *Follower) auditSegment(id segmentID) {
	g := f.history.find(id.generationID)
	var t *task
	if i := slices.IndexFunc(f.tasks, func(t *task) bool { return t.writer.id.generationID == id.generationID }); i >= 0 {
		t = f.tasks[i]
	}
	switch {
	case g == nil: // it has expired
	case t != nil && t.writer.id == id && t.writer.file != nil:
		if err := checkSegment(f.config.Files, id, t.writer.size); err != nil {
			f.noteDamage(g, err)
			f.removeTask(t)
			t.writer.close()
		}
	case !g.isDamaged:
		if err := checkSegment(f.config.Files, id, 0); err != nil {
			f.noteDamage(g, err)
		}
		if t != nil {
			t.isDamaged = g.isDamaged
		}
	}
}

// checkSegment checks the size of an open segment, or the ends of a complete segment if openBytes is zero.
func checkSegment(files Files, id segmentID, openBytes int64) error {
	s, err := openSegment(files, id)
	if err != nil {
		return err
	}
	defer s.Close()
	if _, _, isComplete := s.readEnds(); s.size < openBytes || (openBytes == 0 && !isComplete) {
		return &FileError{s.name, ErrDamaged}
	}
	return nil
}

func (f *Follower) noteDamage(g *keptGeneration, cause error) {
	f.config.Log.Error("a part of the archive cannot be restored", "cause", cause)
	g.isDamaged = true
	successor := f.successorOf(g.last.number)
	f.reportGap(g.start, successor)
	if successor == 0 {
		a := &f.audit
		f.baseAfter = f.ctx.Now() + a.repairPause
		a.repairPause = min(2*a.repairPause+f.config.Tuning.AuditInterval, basePause)
	}
}

func (f *Follower) reportGap(from, to raft.Stamp) {
	if f.config.Gap != nil {
		f.config.Gap(from, to)
	}
}

// reportEarlierGaps reports what was lost while no follower ran, and what the last follower could no longer report.
func (f *Follower) reportEarlierGaps(a *Archive) {
	if f.m.LastArchive == 0 {
		return
	}
	isNew := func(from raft.Stamp) bool { return secondsOf(from) > max(f.m.ArchiveGaps.From, f.m.ArchiveGaps.To) }
	end := raft.Stamp(f.m.LastArchive) * raft.Stamp(time.Second)
	for i, r := range a.Ranges() {
		if i == 0 {
			end = a.lostBefore(r.From)
		}
		if isNew(end) {
			f.reportGap(end, r.From)
		}
		end = r.To
		if r.Gap == ErrNotCopied {
			end = 0
		}
	}
	if len(f.tasks) == 0 {
		f.config.Log.Error("the archive has a gap until the next base", "after", TimeOf(end), "cause", "the directory holds no base that can be continued")
		f.reportGap(end, 0)
	}
}

// lostBefore returns the beginning of a generation that has lost its base before a stamp, or zero.
func (a *Archive) lostBefore(start raft.Stamp) raft.Stamp {
	for _, g := range a.generations {
		if g.began != 0 && g.began < start {
			return g.began
		}
	}
	return 0
}

// secondsOf converts a stamp to the unit of the cluster's map.
func secondsOf(s raft.Stamp) uint64 { return uint64(s) / uint64(time.Second) }
