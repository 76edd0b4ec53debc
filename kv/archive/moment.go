package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/backup"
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
	for _, g := range a.usable() {
		if reached := min(at, g.state.last.cut); g.state.start <= at && reached >= cut {
			best, cut = g, reached
		}
	}
	return best.index(a.files, at, cut, progress)
}

func (a *Archive) explainAbsence(at raft.Stamp) error {
	ranges := a.Ranges()
	after := slices.IndexFunc(ranges, func(r Range) bool { return r.From > at })
	n := len(a.generations)
	switch {
	case len(ranges) == 0:
		return withProblem(ErrEmpty, a.generations[:min(n, 1)])
	case after == 0:
		return withProblem(ErrTooEarly, a.generations[:slices.Index(a.generations, a.usable()[0])])
	case after > 0:
		return fmt.Errorf("%w: %w", ErrGap, ranges[after-1].Gap)
	}
	return withProblem(ErrTooLate, a.generations[slices.Index(a.generations, a.usable()[a.Bases()-1]):])
}

// withProblem adds the first problem of some generations to an error.
func withProblem(err error, generations []*generation) error {
	for _, g := range generations {
		if g.problem != nil {
			return fmt.Errorf("%w, and %w", err, g.problem)
		}
	}
	return err
}

// Latest returns the last moment that can be restored. It fails if a later part of the archive is damaged or missing,
// because the caller would otherwise get an older state than it expects.
func (a *Archive) Latest() (raft.Stamp, error) {
	ranges := a.Ranges()
	if len(ranges) == 0 {
		return 0, a.explainAbsence(0)
	}
	if err := a.generations[len(a.generations)-1].problem; err != nil {
		return 0, err
	}
	return ranges[len(ranges)-1].To, nil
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
func (g *generation) index(files Files, at, cut raft.Stamp, progress Progress) (*Moment, error) {
	x := indexer{Moment: Moment{Cut: backup.Cut{Stamp: cut}, files: files, id: g.id}, at: at}
	isWhole := at == maxStamp && g.problem == nil
	isEnough := func() bool { return !isWhole && (x.state.last.cut >= at || x.state.last == g.state.last) }
	covering, _ := slices.BinarySearch(g.cuts, at)
	segments := min(len(g.cuts), 1+covering)
	var done, total int64
	for _, size := range g.sizes[:segments] {
		total += size
	}
	for i := 0; i < len(g.sizes) && !isEnough(); i++ {
		id := segmentID{g.id, uint32(i + 1)}
		s, err := openSegment(files, id)
		if err == nil {
			_, err = s.scan(&x.state, func(r *record) error {
				x.add(id, r)
				if isEnough() {
					return errStop
				}
				if progress == nil {
					return nil
				}
				return progress(min(done+r.offset, total), total)
			})
			done += s.size
			s.Close()
		}
		if _, isFileError := errors.AsType[*FileError](err); isFileError {
			g.problem, g.state.start, g.state.last = err, x.state.start, x.state.last
		}
		if err != nil && err != errStop {
			return nil, err
		}
	}
	if x.state.last.cut < min(cut, g.state.last.cut) {
		return nil, errors.New("the files have changed while they were read")
	}
	if level := uint64(x.state.last.level); level > kv.Level {
		return nil, fmt.Errorf("the cluster was at feature level %d, and this release supports only level %d; use the nodes' release", level, kv.Level)
	}
	return &x.Moment, nil
}

func (x *indexer) add(id segmentID, r *record) {
	extent := backup.Extent{Offset: int64(id.sequence)<<offsetBits | (r.offset + frameBytes), Length: len(r.body)}
	switch r.kind {
	case beginRecord:
		*x.copyOf(r.partition) = backup.Copy{}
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
	case metadataRecord:
		if x.Metadata == nil || raft.Stamp(binary.BigEndian.Uint64(r.body)) <= x.at {
			x.Metadata = bytes.Clone(r.body[metadataTimeBytes:])
		}
	}
}

func (x *indexer) copyOf(partition int) *backup.Copy {
	if missing := partition + 1 - len(x.Cut.Partitions); missing > 0 {
		x.Cut.Partitions = append(x.Cut.Partitions, make([]backup.Copy, missing)...)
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
