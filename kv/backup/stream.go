package backup

import (
	"io"
	"iter"

	"github.com/understudy-kv/understudy/kv/store"
)

// Stream passes the keys of a cut to use without building a store, if the cut is one snapshot and nothing else. For any
// other cut it reports false without calling use, and the caller needs [Cut.Replay]. The arguments are as for Replay.
func (c Cut) Stream(
	spool io.ReaderAt, empty func(partition int) *store.Store, use func(partition int, items iter.Seq[*store.Item]) error,
) (streamed bool, err error) {
	return c.streamKeys(spool, empty, func(_ *store.Store, items iter.Seq[*store.Item]) error { return use(0, items) })
}

// streamKeys is [Cut.Stream], but also passes a store with everything but the keys.
func (c Cut) streamKeys(
	spool io.ReaderAt, empty func(partition int) *store.Store, use func(rest *store.Store, items iter.Seq[*store.Item]) error,
) (streamed bool, err error) {
	if len(c.Partitions) != 1 || len(c.Partitions[0].Snapshot) == 0 || len(c.Partitions[0].Log) > 0 {
		return false, nil
	}
	r, pieces := spoolReader{spool: spool}, c.Partitions[0].Snapshot
	// A pending step may change keys, but comes after them in the snapshot. The first pass also verifies the checksum.
	rest, err := r.stream(empty(0), pieces, func(*store.Item) bool { return true })
	if err != nil || rest.HasPendingStep() {
		return false, err
	}
	var readErr error
	err = use(rest, rest.WithUnconfirmed(func(yield func(*store.Item) bool) { _, readErr = r.stream(empty(0), pieces, yield) }))
	if err != nil {
		return true, err
	}
	return true, readErr
}

// stream passes the keys of a snapshot to yield, and returns the store of [store.Loader.Stream]. Once yield has returned
// false, it returns neither a store nor an error.
func (r *spoolReader) stream(empty *store.Store, pieces []Extent, yield func(*store.Item) bool) (*store.Store, error) {
	loader, more := empty.Loader(), true
	loader.Stream(func(item *store.Item) { more = more && yield(item) })
	for _, e := range pieces {
		piece, err := r.read(e)
		if err == nil {
			err = loader.Add(piece)
		}
		if err != nil || !more {
			return nil, err
		}
	}
	return loader.Store()
}
