package archive

import (
	"cmp"
	"errors"
	"slices"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/raft"
)

// A Range is a period of which every moment can be restored.
type Range struct {
	From, To raft.Stamp
	// Gap says why the time until the next range cannot be restored. It is nil for the last range. It is
	// [backup.ErrMissed], [backup.ErrRewound], [ErrNotCopied], or one of the [Archive.Problems].
	Gap error
}

// ErrNotCopied is the cause of a gap that a follower may still close.
var ErrNotCopied = errors.New("these entries have not been copied yet")

// Ranges returns the restorable periods, oldest first.
func (a *Archive) Ranges() []Range {
	var ranges []Range
	for i, g := range a.generations {
		if g.state.start == 0 {
			continue
		}
		n := len(ranges)
		if n == 0 || g.state.start > ranges[n-1].To {
			ranges, n = append(ranges, Range{From: g.state.start}), n+1
		}
		r := &ranges[n-1]
		r.From, r.To, r.Gap = min(r.From, g.state.start), max(r.To, a.endOf(i)), a.gapAfter(i)
	}
	if n := len(ranges); n > 0 {
		ranges[n-1].Gap = nil
	}
	return ranges
}

// endOf returns the last moment of a generation. After its last cut the cluster was idle, for a time that only the
// follower's clock has measured. If that time reaches into a later generation, the clock was ahead, and would hide a gap.
func (a *Archive) endOf(i int) raft.Stamp {
	last := a.generations[i].state.last
	for _, later := range a.generations[i+1:] {
		if start := later.state.start; start != 0 && start <= last.confirmed {
			return last.cut
		}
	}
	return max(last.cut, last.confirmed)
}

func (a *Archive) gapAfter(i int) error {
	if err := a.problemAfter(i); err != nil {
		return err
	}
	switch ending := a.generations[i].state.ending; {
	case ending == missed:
		return backup.ErrMissed
	case ending == rewound:
		return backup.ErrRewound
	case i+1 < len(a.generations) && a.generations[i+1].problem != nil:
		return a.generations[i+1].problem
	}
	return ErrNotCopied
}

// Flushes returns the flushes before which the state can be restored, oldest first. The list is incomplete if a node
// could not report them, because it had just restarted or ran an earlier release. [Archive.Verify] completes it.
func (a *Archive) Flushes() kv.Flushes {
	all := kv.Flushes{Complete: true}
	for _, g := range a.usable() {
		for _, f := range g.flushes {
			if before := raft.Stamp(f.Stamp - 1); before >= g.state.start && before <= g.state.last.cut {
				all.List = append(all.List, f)
			}
		}
		all.Complete = all.Complete && g.state.unnoted <= g.state.start
	}
	slices.SortFunc(all.List, func(x, y kv.Flush) int {
		return cmp.Or(cmp.Compare(x.Stamp, y.Stamp), cmp.Compare(databaseOf(x), databaseOf(y)))
	})
	all.List = slices.Compact(all.List) // generations overlap
	return all
}

// databaseOf returns -1 for a flush of all databases.
func databaseOf(f kv.Flush) int {
	if f.OnlyDB {
		return int(f.DB)
	}
	return -1
}
