package archive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A Range is a period of which every moment can be restored.
type Range struct {
	From, To raft.Stamp
	// Gap says why the time until the next range cannot be restored. It is nil for the last range. It is
	// [backup.ErrMissed], [backup.ErrRewound], [ErrNotCopied], [ErrRestarted], or one of the [Archive.Problems].
	Gap error
}

// ErrNotCopied is the cause of a gap that a follower may still close.
var ErrNotCopied = errors.New("these entries have not been copied yet")

// ErrRestarted is the cause of a gap between two histories that were copied to one directory.
var ErrRestarted = errors.New("the archive was started again in another directory")

// Ranges returns the restorable periods, oldest first.
func (a *Archive) Ranges() []Range {
	var ranges []Range
	var furthest *generation // it reaches the end of the last range
	usable := a.usable()
	for i, g := range usable {
		end, n := g.endBefore(usable[i+1:]), len(ranges)
		switch {
		case n == 0 || g.state.start > ranges[n-1].To:
			if n > 0 {
				ranges[n-1].Gap = a.gapBetween(furthest, g)
			}
			ranges, furthest = append(ranges, Range{From: g.state.start, To: end}), g
		case end >= ranges[n-1].To:
			ranges[n-1].To, furthest = end, g
		case g.id.number == furthest.id.number+1 && furthest.state.ending == replaced:
			furthest = g // it has taken over, but has ended before it could catch up
		}
	}
	return ranges
}

// endBefore returns the last moment of a generation. After its last cut the cluster was idle, for a time that only the
// follower's clock has measured. If that time reaches into a later generation, the clock was ahead, and would hide a gap.
func (g *generation) endBefore(later []*generation) raft.Stamp {
	last := g.state.last
	for _, other := range later {
		if other.state.start <= last.confirmed && other.state.last.cut > last.cut {
			return last.cut
		}
	}
	return max(last.cut, last.confirmed)
}

// gapBetween returns why the time between two generations cannot be restored.
func (a *Archive) gapBetween(g, next *generation) error {
	damage := a.firstProblem(func(other *generation) bool { return g.precedes(other) && other.precedes(next) })
	hasPredecessor := slices.ContainsFunc(a.generations, func(other *generation) bool { return other.id.number+1 == next.id.number })
	switch ending := g.state.ending; {
	case g.problem != nil:
		return g.problem
	case damage != nil:
		return damage
	case next.id.number <= g.id.number:
		return ErrRestarted
	case ending == notEnded && !g.hasOpen:
		return g.missingEnd()
	case !hasPredecessor, ending == replaced:
		return &FileError{fmt.Sprintf("%06d-*", g.id.number+1), ErrMissing}
	case ending == missed:
		return backup.ErrMissed
	case ending == rewound:
		return backup.ErrRewound
	}
	return ErrNotCopied
}

// Flushes returns the flushes before which the state can be restored, oldest first. The list is incomplete if a node
// could not report them, because it had just restarted or ran an earlier release. [Archive.Verify] completes it.
func (a *Archive) Flushes() store.Flushes {
	all := store.Flushes{Complete: true}
	for _, g := range a.usable() {
		for _, f := range g.flushes {
			if before := raft.Stamp(f.Stamp - 1); before >= g.state.start && before <= g.state.last.cut {
				all.List = append(all.List, f)
			}
		}
		all.Complete = all.Complete && g.state.unnoted <= g.state.start
	}
	slices.SortFunc(all.List, func(x, y store.Flush) int {
		return cmp.Or(cmp.Compare(x.Stamp, y.Stamp), cmp.Compare(databaseOf(x), databaseOf(y)))
	})
	all.List = slices.Compact(all.List) // generations overlap
	return all
}

// databaseOf returns -1 for a flush of all databases.
func databaseOf(f store.Flush) int {
	if f.OnlyDB {
		return int(f.DB)
	}
	return -1
}
