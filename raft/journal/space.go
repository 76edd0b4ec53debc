package journal

import "github.com/understudy-kv/understudy/actors"

// Renew asks the journal to begin the next generation now, if that fits on the volume and frees enough to
// be worth the copy. The answer is a [Size] that says Renewed.
type Renew struct{}

// Size tells the owner of the journal how many bytes its records take, each time that has changed by a
// thirty-second or more.
type Size struct {
	Bytes int
	// Extra is what the next generation takes beside them, until the one before it is removed.
	Extra int
	// Renewed says that the journal has finished what [Renew] asked for, or has declined it.
	Renewed bool
}

// spaceState is what a journal knows about its use of the volume.
type spaceState struct {
	renew     bool // a Renew waits for the decision
	renewing  bool // it was decided, and waits for its answer
	copyBytes int  // about how much the next generation had to copy when it began
	removals  int  // of logs, under way
	replaced  int  // length of the generation that is being removed
	abandoned int  // likewise, of one that was never complete
	reported  Size
}

// shouldBegin reports whether to begin the next generation, after so many bytes were appended to this one.
// It must leave space for the appends that go on meanwhile, because a log that finds none waits.
func (j *Journal) shouldBegin(ctx actors.Context, appended int) bool {
	s := &j.space
	asked := s.renew
	s.renew, s.renewing = false, s.renewing || asked
	due := j.generationDue(appended)
	if !due && !asked {
		return false
	}
	s.copyBytes = j.replay.liveBytes()
	worthwhile := j.current.bytes-s.copyBytes >= max(s.copyBytes/4, 1)
	return (due || worthwhile) && fits(ctx, 2*s.copyBytes)
}

// restFits reports whether the volume, which others may be filling, has space for the rest of the copy. The rest grows
// with every append to a group that is not fully copied. A piece that finds no space would stop the journal, because its
// sync waits for the space that only the end of the copy can free.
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

// pendingFitsTwice reports whether the volume has space to write the pending changes to the next generation too, as far as
// it needs them. The node has granted their space only once, so the second copy must leave as much again for other grants.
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

// abandonNext removes the next generation, which is incomplete. The current one has everything.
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
	if m.Renewed || moved(m.Bytes, s.reported.Bytes) || moved(m.Extra, s.reported.Extra) {
		s.reported, s.renewing = m, s.renewing && !m.Renewed
		ctx.Send(j.config.Owner, m)
	}
}
