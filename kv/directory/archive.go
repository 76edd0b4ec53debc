package directory

import "github.com/understudy-kv/understudy/ring"

func (d *draft) recordArchive(c Command) *Refusal {
	switch gaps := &d.ArchiveGaps; {
	case c.GapFrom != 0 && d.Level >= ArchiveGapsLevel:
		d.recordGap(c.GapFrom, c.Time)
	case c.Time == 0:
		d.LastArchive, *gaps = 0, ring.ArchiveGaps{}
	case gaps.IsOpen():
		d.LastArchive, gaps.To = c.Time, max(c.Time, gaps.From)
	default:
		d.LastArchive = c.Time
	}
	return c.Kind.CheckLevel(d.Level)
}

// recordGap counts a gap, unless it was reported before or only extends the open gap.
func (d *draft) recordGap(from, to uint64) {
	switch gaps := &d.ArchiveGaps; {
	case gaps.IsOpen():
		gaps.From = min(gaps.From, from)
	case from != gaps.From || to != gaps.To:
		*gaps = ring.ArchiveGaps{Count: gaps.Count + 1, From: from, To: to}
	}
}
