package journal

import "github.com/understudy-kv/understudy/actors"

// Renew asks the journal to compact itself now, if the copy fits on the volume and frees enough space to be worthwhile.
// The reply is a [Size] with Renewed set.
type Renew struct {
	// Optional says that nothing needs the space. The journal then keeps the entries that the archive or a follower lacks.
	Optional bool
}

// Size reports the size of the journal's records to its owner. It is sent whenever the size has changed by more than
// 1/32.
type Size struct {
	Bytes int
	// Extra is the additional space that the next generation uses until the previous one is removed.
	Extra int
	// Renewed reports that the journal has completed or declined a [Renew].
	Renewed bool
	// Postponed reports that it has declined for the sake of such entries.
	Postponed bool
	// KeepsLogs reports that old logs, which Bytes and Extra leave out, are kept for a damaged group: see [Led].
	KeepsLogs bool
}

// spaceState is what a journal knows about its use of the volume.
type spaceState struct {
	renew     bool // a Renew has arrived and has not been considered yet
	renewing  bool // a Renew has been considered and has not been answered yet
	optional  bool // see [Renew.Optional]
	postponed bool // see [Size.Postponed]
	copyBytes int  // estimated live data when the compaction started
	removals  int  // log removals in progress
	replaced  int  // size of the old generation that is being removed
	abandoned int  // size of the incomplete generation that is being removed
	reported  Size
}

// ampleBytes is the free space from which a [Renew] waits for [Release.NeedsReplaced] to end.
const ampleBytes = 1<<31 - 1

// shouldBegin reports whether to start the next generation, given the bytes appended to the current one. The copy must
// leave space for concurrent appends, because a log blocks when the volume is full.
func (j *Journal) shouldBegin(ctx actors.Context, appended int) bool {
	s := &j.space
	if s.renew && s.optional && (j.archiveIsBehind() || j.replacedAreNeeded()) {
		s.renew, s.renewing, s.postponed = false, true, true
	}
	asked := s.renew && !(j.replacedAreNeeded() && fits(ctx, ampleBytes))
	s.renew, s.renewing = s.renew && !asked, s.renewing || asked
	due := j.generationDue(appended)
	if !due && !asked {
		return false
	}
	s.copyBytes = j.replay.liveBytes()
	worthwhile := j.current.bytes-s.copyBytes >= max(s.copyBytes/4, 1)
	return (due || worthwhile) && fits(ctx, 2*s.copyBytes)
}

// restFits reports whether the volume, which other writers may be filling, has space for the rest of the copy. The rest
// grows with every append to a group that is not fully copied. A piece that does not fit would deadlock the journal,
// because its sync would wait for space that only the end of the compaction can free.
func (j *Journal) restFits(ctx actors.Context) bool {
	rest := 0
	for _, id := range j.next.todo {
		switch g := j.replay.groups[id]; {
		case g == nil || j.next.holds(g):
		case g.copiedTo == j.next.number:
			rest += g.bytes - g.copiedBytes
		default:
			rest += g.bytes
		}
	}
	return fits(ctx, rest+min(j.space.copyBytes/2, 2*j.config.CopyBytes))
}

// pendingFitsTwice reports whether the volume has space to write the pending changes to both generations, where that is
// needed. The node has granted their space only once, so the second copy must leave as much again for other grants.
func (j *Journal) pendingFitsTwice(ctx actors.Context) bool {
	first, second := 0, 0
	for _, c := range j.pending {
		bytes := sizeOf(c.Change)
		first += bytes
		if c.both {
			second += bytes
		}
	}
	return second == 0 || fits(ctx, first+2*second)
}

func fits(ctx actors.Context, bytes int) bool {
	s := actors.SpaceOf(ctx.Disk())
	return s.Capacity == 0 || s.Available() >= int64(bytes)
}

// abandonNext removes the incomplete next generation. The current generation still has all data.
func (j *Journal) abandonNext(ctx actors.Context) {
	ctx.Mark(markAbandoned)
	ctx.Disk().RemoveLog(j.next.log)
	j.space.removals++
	j.space.abandoned, j.next = j.next.bytes, nil
}

func (j *Journal) reportSize(ctx actors.Context) {
	if !j.config.ReportSize || j.recovery != nil {
		return
	}
	s := &j.space
	m := Size{Bytes: j.current.bytes, Renewed: s.renewing && j.next == nil && len(j.obsolete)+s.removals == 0}
	m.Postponed, m.KeepsLogs = m.Renewed && s.postponed, len(j.kept) > 0
	if len(j.obsolete)+s.removals == 0 {
		s.replaced, s.abandoned = 0, 0
	}
	if s.replaced > 0 {
		m.Bytes, m.Extra = s.replaced, m.Bytes
	}
	m.Extra += s.abandoned
	if j.next != nil {
		m.Extra += j.next.bytes
	}
	moved := func(now, before int) bool { return max(now-before, before-now) > before/32 }
	if m.Renewed || m.KeepsLogs != s.reported.KeepsLogs || moved(m.Bytes, s.reported.Bytes) || moved(m.Extra, s.reported.Extra) {
		s.reported, s.renewing = m, s.renewing && !m.Renewed
		ctx.Send(j.config.Owner, m)
	}
}
