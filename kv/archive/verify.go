package archive

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/store"
)

// VerifyOptions say how an archive is verified.
type VerifyOptions struct {
	// Empty returns the store of a partition before its first entry.
	Empty func(partition int) *store.Store
	// Progress, unless nil, returns the progress of a step: checking the files of a base, or replaying them.
	Progress func(base, bases int, replaying bool) Progress
}

// Verified says how much [Archive.Verify] has replayed.
type Verified struct {
	Bytes  int64
	Hashes int
}

// Verify checks every checksum, replays each generation to its last checkpoint, and compares the hashes that the replicas
// have sent. What it finds then shows in [Archive.Problems], [Archive.Ranges] and [Archive.Flushes]. It returns an error
// only if it could not do its work. It leaves out the generations that a running follower removes meanwhile.
func (a *Archive) Verify(o VerifyOptions) (Verified, error) {
	if o.Progress == nil {
		o.Progress = func(int, int, bool) Progress { return nil }
	}
	var total Verified
	usable := a.usable()
	for i, g := range usable {
		m, err := g.indexAll(a.files, o.Progress(i+1, len(usable), false))
		if err != nil {
			return total, err
		}
		if m == nil {
			continue
		}
		var interrupted error
		if progress := o.Progress(i+1, len(usable), true); progress != nil {
			m.Observe(func(done, total int64) error {
				interrupted = progress(done, total)
				return interrupted
			})
		}
		err = g.replay(m, o.Empty)
		m.Close()
		switch {
		case interrupted != nil:
			return total, interrupted
		case err != nil:
			g.problem, g.state.start = g.replayProblem(err), 0
		default:
			total.Bytes, total.Hashes = total.Bytes+m.Bytes, total.Hashes+m.Hashes
		}
	}
	if err := a.findConflicts(o); err != nil || len(a.Problems()) == 0 {
		return total, err
	}
	current, err := Open(a.files)
	if err != nil {
		return total, err
	}
	a.generations = slices.DeleteFunc(a.generations, current.hasExpired)
	if len(a.generations) == 0 {
		*a = *current
		return a.Verify(o)
	}
	return total, nil
}

// replay replays all of a generation. An entry that causes a panic ends the generation, because earlier moments can still be restored.
func (g *generation) replay(m *Moment, empty func(partition int) *store.Store) error {
	for {
		err := m.Cut.Replay(m, empty, func(partition int, s *store.Store) error {
			if partition == 0 {
				g.addFlushes(s)
			}
			return nil
		})
		p, panicked := errors.AsType[*panics.Error](err)
		if !panicked || p.Stamp <= g.state.start {
			return err
		}
		m.Cut.Stamp = p.Stamp - 1 // the remaining partitions may panic even earlier
		m.Bytes, m.Hashes = 0, 0  // they include what is not replayed
		g.problem = g.replayProblem(err)
		last := &g.state.last
		last.cut, last.confirmed = min(last.cut, m.Cut.Stamp), min(last.confirmed, m.Cut.Stamp)
	}
}

func (g *generation) replayProblem(err error) error {
	return fmt.Errorf("the replay of the files %s has failed: %w", g.id.pattern(), err)
}

// findConflicts compares all generations that overlap.
func (a *Archive) findConflicts(o VerifyOptions) error {
	a.conflicts = nil
	usable := a.usable()
	for i, g := range usable {
		progress := o.Progress(i+1, len(usable), false)
		for _, later := range usable[i+1:] {
			switch err := a.compare(g, later, maxStamp, progress); {
			case errors.Is(err, ErrConflict):
				a.conflicts = append(a.conflicts, err)
			case err != nil:
				return err
			}
		}
	}
	return nil
}

// hasExpired reports whether a follower has removed a generation of an earlier table of contents.
func (a *Archive) hasExpired(g *generation) bool {
	isSame := func(other *generation) bool { return other.id == g.id }
	declaresExpiry := func(other *generation) bool { return other.state.last.oldest > g.id.number && g.precedes(other) }
	return !slices.ContainsFunc(a.generations, isSame) && slices.ContainsFunc(a.generations, declaresExpiry)
}

// indexAll indexes as much of a generation as is intact, and returns nil if its base is not.
func (g *generation) indexAll(files Files, progress Progress) (*Moment, error) {
	for g.state.start != 0 { // each failure shortens the generation, or marks the damage after its end
		if m, err := g.index(files, maxStamp, maxStamp, progress); !isFileError(err) {
			return m, err
		}
	}
	return nil, nil
}

// addFlushes adds the flushes that the replay of partition 0 has run.
func (g *generation) addFlushes(s *store.Store) {
	replayed := s.Flushes(uint64(g.state.start)+1, uint64(maxStamp))
	g.flushes = append(g.flushes, replayed.List...)
	if replayed.Complete {
		g.state.unnoted = 0
	}
}
