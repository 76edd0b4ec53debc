package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// DefaultStallTimeout outlasts elections and restarts.
const DefaultStallTimeout = time.Minute

// Options say how a backup is taken.
type Options struct {
	// SpoolDir holds the copied snapshots and logs, in a file without a name. If it is empty, that is [os.TempDir].
	SpoolDir string
	// StallTimeout is how long the backup may make no progress. Zero stands for [DefaultStallTimeout].
	StallTimeout time.Duration
	// Progress, unless nil, is called several times a second, by one goroutine at a time. It must not block.
	Progress func(Progress)
	// BeforeReplay, unless nil, is called before the first partition is loaded into memory, and its error ends the backup. The
	// backup of a single partition usually loads nothing.
	BeforeReplay func() error
	// Select, unless nil, reports whether a key belongs in the file. The file then has no function libraries.
	Select func(db int, key string) bool
}

// Progress says how far a backup is.
type Progress struct {
	// Writing is false while partitions are copied from the cluster, and true while the RDB file is written.
	Writing          bool
	Done, Partitions int
	Bytes            int64
}

// A Result describes a backup.
type Result struct {
	// Time is when the backup began. The backup holds all writes that were acknowledged before then. The stamp of the
	// cut cannot serve as this time, because it is old if the cluster is idle.
	Time           time.Time
	Partitions     int
	Keys, Expiring int64
	Libraries      int
	Bytes          int64
	// Version is the version of the RDB format.
	Version int
	// These are the settings at the cut, for which an RDB file has no place. Eviction and Redelivery are encoded.
	Eviction      string
	Notifications notify.Flags
	Redelivery    string
}

// takeSettings takes the settings from the store of partition 0.
func (r *Result) takeSettings(s *store.Store) {
	r.Eviction, r.Notifications = s.ReportedEviction(), s.Notifications()
	r.Redelivery = s.ReportedRedelivery()
}

// Connect returns a client that can also receive snapshots.
func Connect(ctx context.Context, c router.Config) (*router.Client, error) {
	c.Codec = node.Codec{}
	return router.New(ctx, c)
}

// Write takes a backup, and writes it to an empty file. The client must come from [Connect], and takes one backup at a time.
func Write(ctx context.Context, cluster *router.Client, out *os.File, o Options) (Result, error) {
	if o.Progress == nil {
		o.Progress = func(Progress) {}
	}
	if o.StallTimeout == 0 {
		o.StallTimeout = DefaultStallTimeout
	}
	began := time.Now().UTC()
	spool, err := NewScratch(o.SpoolDir)
	if err != nil {
		return Result{}, err
	}
	defer spool.Close()
	cut, err := copyCluster(ctx, cluster, &steadyWriter{file: spool.File}, o)
	if err != nil {
		return Result{}, err
	}
	return cut.WriteFile(ctx, began, spool, out, o)
}

// WriteFile writes the cut to an empty file, as the backup of the given time.
func (c Cut) WriteFile(ctx context.Context, at time.Time, spool io.ReaderAt, out *os.File, o Options) (Result, error) {
	if o.Progress == nil {
		o.Progress = func(Progress) {}
	}
	newStore := func(int) *store.Store { return store.New() }
	result, header, err := writeCut(ctx, c, at, spool, newStore, &steadyWriter{file: out}, o)
	if err != nil {
		return Result{}, err
	}
	if _, err := out.WriteAt(header, 0); err != nil {
		return Result{}, fmt.Errorf("cannot complete the file: %w", err)
	}
	return result, nil
}

// RDB returns the file that [Write] would make of the cut, for a backup that began at the given time. It is meant for
// simulated clusters, whose data is small. The other arguments are as for [Cut.Replay].
func (c Cut) RDB(began time.Time, spool io.ReaderAt, empty func(partition int) *store.Store) ([]byte, error) {
	var file bytes.Buffer
	_, header, err := writeCut(context.Background(), c, began, spool, empty, &file, Options{Progress: func(Progress) {}})
	if err != nil {
		return nil, err
	}
	copy(file.Bytes(), header)
	return file.Bytes(), nil
}

// copyCluster runs an [Actor] to its end.
func copyCluster(ctx context.Context, cluster *router.Client, spool io.Writer, o Options) (cut Cut, err error) {
	ended := make(chan struct{})
	send := cluster.Spawn(ActorName, func(maps actors.Ref) actors.Actor {
		return NewActor(ActorConfig{
			Maps: maps, Spool: spool, StallTimeout: o.StallTimeout,
			Progress: func(copied, partitions int, bytes int64) { o.Progress(Progress{false, copied, partitions, bytes}) },
			Done:     func(c Cut, failure error) { cut, err = c, failure; close(ended) },
		})
	})
	select {
	case <-ended:
	case <-ctx.Done():
		send(Cancel{context.Cause(ctx)})
		<-ended
	}
	return cut, err
}

const (
	// keysPerCheck is how often a long partition checks for failure and reports progress.
	keysPerCheck = 1 << 14
	// collectBytes is the size from which a partition's memory is collected before the next partition is loaded.
	collectBytes = 32 << 20
)

// writeCut converts a cut to the RDB format. The caller must overwrite the start of the output with the header.
func writeCut(
	ctx context.Context, cut Cut, began time.Time, spool io.ReaderAt, newStore func(int) *store.Store, out io.Writer, o Options,
) (result Result, header []byte, err error) {
	result = Result{Time: began, Partitions: len(cut.Partitions)}
	file := &countingWriter{to: out}
	w := rdb.NewWriter(file)
	w.Aux("ctime", strconv.FormatInt(result.Time.Unix(), 10))
	wasLarge := false
	empty := func(partition int) *store.Store {
		if wasLarge {
			runtime.GC()
		}
		return newStore(partition)
	}
	write := func(partition int, s *store.Store, items iter.Seq[*store.Item]) error {
		if partition == 0 {
			result.takeSettings(s)
		}
		if partition == 0 && o.Select == nil { // partition 0 takes part in every change of the libraries
			libraries := s.Libraries()
			for _, text := range libraries.Texts() {
				w.Library(text)
				result.Libraries++
			}
		}
		for item := range items {
			if o.Select != nil && !o.Select(int(item.DB), item.Key) {
				continue
			}
			w.Key(item.DB, item.Key, item.ExpiresAt, rdb.Value{Chunks: item.Chunks, Collection: item.Collection})
			if item.ExpiresAt != 0 {
				result.Expiring++
			}
			if result.Keys++; result.Keys%keysPerCheck == 0 {
				o.Progress(Progress{true, partition, result.Partitions, file.bytes})
				if w.Err() != nil || ctx.Err() != nil {
					break
				}
			}
		}
		o.Progress(Progress{true, partition + 1, result.Partitions, file.bytes})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return w.Err()
	}
	spool = cancelableReader{ctx, spool}
	streamed := false
	err = panics.Catch(func() (err error) {
		streamed, err = cut.streamKeys(spool, empty, func(rest *store.Store, items iter.Seq[*store.Item]) error { return write(0, rest, items) })
		return err
	})
	if err == nil && !streamed && o.BeforeReplay != nil {
		err = o.BeforeReplay()
	}
	if err == nil && !streamed {
		err = cut.Replay(spool, empty, func(partition int, s *store.Store) error {
			wasLarge = s.MemoryBytes() > collectBytes
			return write(partition, s, s.Items())
		})
	}
	if err != nil {
		return Result{}, nil, err
	}
	if header, err = w.Close(); err != nil {
		return Result{}, nil, fmt.Errorf("cannot complete the file: %w", err)
	}
	result.Bytes, result.Version = file.bytes, w.Version()
	return result, header, nil
}

// A countingWriter counts the bytes that it passes on.
type countingWriter struct {
	to    io.Writer
	bytes int64
}

func (w *countingWriter) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	w.bytes += int64(n)
	return n, err
}

// A cancelableReader fails once its context has ended.
type cancelableReader struct {
	ctx context.Context
	io.ReaderAt
}

func (r cancelableReader) ReadAt(b []byte, offset int64) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.ReaderAt.ReadAt(b, offset)
}
