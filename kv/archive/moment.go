package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A Moment is the state of the cluster at some stamp. It is the spool of its cut, and must be closed.
type Moment struct {
	// Cut is at the wanted stamp, or at an earlier one after which nothing was written.
	Cut backup.Cut
	// Metadata is the last [Metadata] before the moment, or nil.
	Metadata []byte
	// Bytes is how much a replay of the cut reads.
	Bytes int64
	// Hashes is how many hashes of replicas are in those bytes.
	Hashes int

	ends    []backup.LogEnd // the last entry of each partition up to the cut
	files   Files
	id      generationID
	current *segment
	read    func(bytes int64) error
}

// The reasons why a moment is not in an archive.
var (
	ErrEmpty    = errors.New("the archive has no complete base")
	ErrTooEarly = errors.New("it is before the beginning of the archive")
	ErrTooLate  = errors.New("it is after the end of the archive")
	ErrGap      = errors.New("it is in a gap")
)

// A Progress receives the bytes that a step has read so far, and about how many it will read. Its error ends the step.
type Progress func(done, total int64) error

// At checks the files up to a moment, and finds its cut. The progress may be nil.
func (a *Archive) At(at raft.Stamp, progress Progress) (*Moment, error) {
	if !slices.ContainsFunc(a.Ranges(), func(r Range) bool { return r.From <= at && at <= r.To }) {
		return nil, a.explainAbsence(at)
	}
	// A new generation may still be behind the one that it replaces, so the newest one wins only a tie.
	var best *generation
	var cut raft.Stamp
	usable := a.usable()
	for _, g := range usable {
		if reached := min(at, g.state.last.cut); g.state.start <= at && reached >= cut {
			best, cut = g, reached
		}
	}
	m, err := best.index(a.files, at, cut, progress)
	isSubstitute := func(g *generation) bool { return g.state.start <= at && g.state.last.cut >= cut }
	if isFileError(err) && best.state.last.cut < cut && slices.ContainsFunc(a.usable(), isSubstitute) {
		return a.At(at, progress)
	}
	if err != nil {
		return nil, err
	}
	for _, g := range usable {
		if max(g.state.last.cut, g.state.last.confirmed) < at {
			continue
		}
		if err := a.compare(best, g, at, progress); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (a *Archive) explainAbsence(at raft.Stamp) error {
	ranges := a.Ranges()
	switch after := slices.IndexFunc(ranges, func(r Range) bool { return r.From > at }); {
	case len(ranges) == 0:
		return withProblem(ErrEmpty, a.firstProblem(func(*generation) bool { return true }))
	case after == 0:
		oldest := a.usable()[0]
		return withProblem(ErrTooEarly, a.firstProblem(func(g *generation) bool { return g.precedes(oldest) }))
	case after > 0:
		return fmt.Errorf("%w: %w", ErrGap, ranges[after-1].Gap)
	}
	return withProblem(ErrTooLate, a.problemAfter(ranges[len(ranges)-1].To))
}

// withProblem adds a problem, which may be nil, to an error.
func withProblem(err, problem error) error {
	if problem == nil {
		return err
	}
	return fmt.Errorf("%w, and %w", err, problem)
}

// problemAfter returns a problem that may hide moments after the end of the last range, or nil.
func (a *Archive) problemAfter(end raft.Stamp) error {
	usable := a.usable()
	return a.firstProblem(func(g *generation) bool {
		sharesNumber := slices.ContainsFunc(usable, func(other *generation) bool { return other.id.number == g.id.number })
		isUndated := g.header.cluster == 0 && sharesNumber
		return isUndated || g.reached > end || !g.precedes(usable[len(usable)-1])
	})
}

// Latest returns the last moment that can be restored. It fails if a later part of the archive is damaged or missing,
// because the caller would otherwise get an older state than it expects.
func (a *Archive) Latest() (raft.Stamp, error) {
	ranges := a.Ranges()
	if len(ranges) == 0 {
		return 0, a.explainAbsence(0)
	}
	end := ranges[len(ranges)-1].To
	if err := a.problemAfter(end); err != nil {
		return 0, err
	}
	return end, nil
}

// offsetBits is how many bits of a position in a [Moment] hold the offset in the segment. The others hold its sequence number.
const offsetBits = 32

// An indexer collects the extents of a cut.
type indexer struct {
	Moment
	at    raft.Stamp
	state state
}

// index reads a generation up to the first checkpoint at or after a moment, or else to its last checkpoint. For maxStamp
// it also reads the records after that, unless they are known to be damaged. If it meets damage, the generation is
// shortened to the last checkpoint before that.
//
// It reads the last segment to its end, because only the summary may reveal that the segment is from another copy.
func (g *generation) index(files Files, at, cut raft.Stamp, progress Progress) (*Moment, error) {
	x := indexer{Moment: Moment{Cut: backup.Cut{Stamp: cut}, files: files, id: g.id}, at: at}
	isWhole := at == maxStamp && g.problem == nil
	var last checkpoint // of the indexed records
	isEnough := func() bool { return !isWhole && (last.cut >= at || last == g.state.last) }
	covering, _ := slices.BinarySearch(g.cuts, at)
	segments := min(len(g.cuts), 1+covering)
	var done, total int64
	for _, size := range g.sizes[:segments] {
		total += size
	}
	for i := 0; i < len(g.sizes) && !isEnough(); i++ {
		id, before := segmentID{g.id, uint32(i + 1)}, x.state
		s, err := openSegment(files, id)
		if err == nil {
			_, err = s.scan(&x.state, func(r *record) error {
				if !isEnough() {
					x.add(id, r)
					last = x.state.last
				}
				if progress == nil {
					return nil
				}
				return progress(min(done+r.offset, total), total)
			})
			done += s.size
			s.Close()
		}
		switch {
		case errors.Is(err, ErrSpliced):
			g.problem, g.state.start, g.state.last = err, before.start, before.last
		case isFileError(err) && isEnough():
			err = nil
		case isFileError(err):
			g.problem, g.state.start, g.state.last = err, x.state.start, x.state.last
		}
		if err != nil {
			return nil, err
		}
	}
	if last.cut < min(cut, g.state.last.cut) {
		return nil, errors.New("the files have changed while they were read")
	}
	if level := uint64(last.level); level > store.Level {
		return nil, fmt.Errorf("the cluster was at feature level %d, and this release supports only level %d; use the nodes' release", level, store.Level)
	}
	return &x.Moment, nil
}

func (x *indexer) add(id segmentID, r *record) {
	extent := backup.Extent{Offset: int64(id.sequence)<<offsetBits | (r.offset + frameBytes), Length: len(r.body)}
	switch r.kind {
	case beginRecord:
		*x.copyOf(r.partition) = backup.Copy{}
		x.ends[r.partition] = x.state.ends[r.partition]
	case pieceRecord:
		c := x.copyOf(r.partition)
		c.Snapshot, x.Bytes = append(c.Snapshot, extent), x.Bytes+int64(extent.Length)
	case pageRecord:
		if r.page.Entries[0].Stamp > x.Cut.Stamp {
			return
		}
		c := x.copyOf(r.partition)
		c.Log, x.Bytes = append(c.Log, extent), x.Bytes+int64(extent.Length)
		if r.page.Hash != 0 {
			x.Hashes++
		}
		for _, e := range r.page.Entries {
			if e.Stamp <= x.Cut.Stamp {
				x.ends[r.partition] = backup.LogEnd{Index: e.Index, Stamp: e.Stamp}
			}
		}
	case metadataRecord:
		if x.Metadata == nil || raft.Stamp(binary.BigEndian.Uint64(r.body)) <= x.at {
			x.Metadata = bytes.Clone(r.body[metadataTimeBytes:])
		}
	}
}

func (x *indexer) copyOf(partition int) *backup.Copy {
	if missing := partition + 1 - len(x.Cut.Partitions); missing > 0 {
		x.Cut.Partitions = append(x.Cut.Partitions, make([]backup.Copy, missing)...)
		x.ends = append(x.ends, make([]backup.LogEnd, missing)...)
	}
	return &x.Cut.Partitions[partition]
}

// Observe reports the following reads to a progress, which may be nil.
func (m *Moment) Observe(progress Progress) {
	if progress == nil {
		return
	}
	var done int64
	m.read = func(bytes int64) error {
		done += bytes
		return progress(min(done, m.Bytes), m.Bytes)
	}
}

// ReadAt reads an extent of the cut.
func (m *Moment) ReadAt(b []byte, position int64) (int, error) {
	id, offset := segmentID{m.id, uint32(position >> offsetBits)}, position&(1<<offsetBits-1)
	if m.read != nil {
		if err := m.read(int64(len(b))); err != nil {
			return 0, err
		}
	}
	if m.current == nil || m.current.id != id {
		m.Close()
		s, err := openSegment(m.files, id)
		if err != nil {
			return 0, err
		}
		m.current = s
	}
	n, err := m.current.ReadAt(b, offset)
	if n < len(b) {
		return n, &FileError{m.current.name, fmt.Errorf("cannot be read: %w", err)}
	}
	return n, nil
}

// Close closes the file that was read last.
func (m *Moment) Close() {
	if m.current != nil {
		m.current.Close()
		m.current = nil
	}
}
