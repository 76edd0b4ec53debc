package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/internal/rdb"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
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
	// Time is when the backup began. It holds all writes that were acknowledged before. The stamp of its cut would
	// not do, because that is old if the cluster is idle.
	Time           time.Time
	Partitions     int
	Keys, Expiring int64
	Bytes          int64
	// Version is that of the RDB format.
	Version int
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
	return writeCut(ctx, cut, began, spool, out, o.Progress)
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

// writeCut converts a cut to the RDB format.
func writeCut(ctx context.Context, cut Cut, began time.Time, spool io.ReaderAt, out *os.File, progress func(Progress)) (Result, error) {
	result := Result{Time: began, Partitions: len(cut.Partitions)}
	file := &steadyWriter{file: out}
	w := rdb.NewWriter(file)
	w.Aux("ctime", strconv.FormatInt(result.Time.Unix(), 10))
	wasLarge := false
	empty := func(int) *kv.Store {
		if wasLarge {
			runtime.GC()
		}
		return kv.New()
	}
	err := cut.Replay(cancelableReader{ctx, spool}, empty, func(partition int, s *kv.Store) error {
		wasLarge = s.MemoryBytes() > collectBytes
		for item := range s.Items() {
			w.Key(item.DB, item.Key, item.ExpiresAt, rdb.Value{Chunks: item.Chunks, Collection: item.Collection})
			if item.ExpiresAt != 0 {
				result.Expiring++
			}
			if result.Keys++; result.Keys%keysPerCheck == 0 {
				progress(Progress{true, partition, result.Partitions, file.bytes})
				if w.Err() != nil || ctx.Err() != nil {
					break
				}
			}
		}
		progress(Progress{true, partition + 1, result.Partitions, file.bytes})
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return w.Err()
	})
	if err != nil {
		return Result{}, err
	}
	header, err := w.Close()
	if err == nil {
		_, err = out.WriteAt(header, 0)
	}
	if err != nil {
		return Result{}, fmt.Errorf("cannot complete the file: %w", err)
	}
	result.Bytes, result.Version = file.bytes, w.Version()
	return result, nil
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
