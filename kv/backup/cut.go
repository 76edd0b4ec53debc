package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Cut is the state of a cluster after all entries up to a stamp. Its data is in a spool.
type Cut struct {
	Stamp      raft.Stamp
	Partitions []Copy
}

// A Copy locates one partition in a spool: the pieces of a snapshot, and the pages of the log that follows it. The
// snapshot is not newer than the cut, and the log may go beyond it.
type Copy struct{ Snapshot, Log []Extent }

// An Extent is a part of a spool.
type Extent struct {
	Offset int64
	Length int
}

// ErrDiverged means that a replayed partition differs from its replica.
var ErrDiverged = errors.New("the replayed state differs from the cluster's; use the same release as the nodes")

// Replay rebuilds the stores of the partitions one after the other, and passes each to use, which must not keep it. The
// function empty returns the store of a partition before its first entry. A panic of a store is returned as an error.
func (c Cut) Replay(spool io.ReaderAt, empty func(partition int) *store.Store, use func(partition int, s *store.Store) error) error {
	var committed []store.StepID
	r := spoolReader{spool: spool}
	var s *store.Store
	rebuild := func(p int, part Copy) (err error) {
		if s, err = r.load(empty(p), part.Snapshot); err != nil {
			return err
		}
		if err := r.apply(s, part.Log, c.Stamp); err != nil {
			return err
		}
		// A round takes effect with its decision in partition 0, even if the other partitions have not made its changes
		// by the cut.
		if p == 0 {
			committed = s.CommittedSteps()
		}
		if p < len(committed) {
			s.Settle(committed[p])
		}
		return nil
	}
	for p, part := range c.Partitions {
		r.step = raft.Entry{}
		s = nil // the previous store may be collected while the next one loads
		if err := panics.Catch(func() error { return rebuild(p, part) }); err != nil {
			return fmt.Errorf("partition %d: %w", p, r.explainPanic(err))
		}
		if err := use(p, s); err != nil {
			return err
		}
	}
	return nil
}

// A spoolReader reads extents into one buffer. The buffer can be reused, because stores do not retain their input.
type spoolReader struct {
	spool  io.ReaderAt
	buffer []byte
	step   raft.Entry // the index and stamp of the entry that made the store's pending step, or zero
}

// explainPanic adds to a panic how far the partition can be replayed. That is before a pending step, because a cut after the
// round's decision runs the step even without its release.
func (r *spoolReader) explainPanic(err error) error {
	p, panicked := errors.AsType[*panics.Error](err)
	if !panicked || (p.Index == 0 && r.step.Index == 0) {
		return err
	}
	if p.Index == 0 {
		p.Index, p.Stamp = r.step.Index, r.step.Stamp
	}
	return fmt.Errorf("%w; this binary can replay the partition only up to position %d", p, cmp.Or(r.step.Stamp, p.Stamp)-1)
}

func (r *spoolReader) read(e Extent) ([]byte, error) {
	r.buffer = slices.Grow(r.buffer[:0], e.Length)[:e.Length]
	if n, err := r.spool.ReadAt(r.buffer, e.Offset); n < e.Length {
		return nil, err
	}
	return r.buffer, nil
}

// load returns the store of a snapshot, or the empty one if there is no snapshot.
func (r *spoolReader) load(empty *store.Store, pieces []Extent) (*store.Store, error) {
	if len(pieces) == 0 {
		return empty, nil
	}
	loader := empty.Loader()
	for _, e := range pieces {
		piece, err := r.read(e)
		if err == nil {
			err = loader.Add(piece)
		}
		if err != nil {
			return nil, err
		}
	}
	return loader.Store()
}

// apply applies the entries up to the cut, and compares the store's hash with the replica's wherever a page has one.
func (r *spoolReader) apply(s *store.Store, pages []Extent, cut raft.Stamp) error {
	for _, extent := range pages {
		encoded, err := r.read(extent)
		if err != nil {
			return err
		}
		page, err := message.DecodeLogPage(encoded)
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			if e.Stamp > cut {
				return nil
			}
			if e.Kind != raft.Command {
				continue
			}
			pending := s.PendingStep()
			if err := panics.CatchEntry(e, func() { s.Apply(uint64(e.Stamp), e.Data) }); err != nil {
				return err
			}
			if !s.HasPendingStep() {
				r.step = raft.Entry{}
			} else if s.PendingStep() != pending {
				r.step = raft.Entry{Index: e.Index, Stamp: e.Stamp}
			}
		}
		if page.Hash != 0 && page.Hash != s.Hash() {
			return fmt.Errorf("at timestamp %d, %w", page.Entries[len(page.Entries)-1].Stamp, ErrDiverged)
		}
	}
	return nil
}
