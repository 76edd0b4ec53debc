package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A Cluster is the destination of an import. The Client of package client is one.
type Cluster interface {
	Submit([]*router.Call)
	Map() wire.ClusterMap
	Admin(context.Context, directory.Command) (ring.Map, error)
}

// Options configure an [Importer].
type Options struct {
	// Cluster receives the data. If it is nil, the source is only checked and counted.
	Cluster Cluster
	// Replace allows a cluster that holds keys. Each imported key replaces the key of that name atomically, and other keys stay.
	Replace bool
	// KeepExisting allows a cluster that holds keys and is in use. A key is written atomically and only if it is absent,
	// and is skipped if it is too large for that. The writes of large keys have the timeout of Cluster instead of Timeout.
	// It applies only to files, and excludes Replace.
	KeepExisting bool
	// Selection limits the import to some keys, and excludes function libraries. The cluster may then hold other keys without Replace.
	Selection Selection
	// MayEvict, unless nil, selects the keys that [Report.Evictable] counts. It may be called from several goroutines.
	MayEvict func(db uint8, key string, hasTTL bool) bool
	// BeforeKeys, unless nil, runs once when the checks have passed, before the first key is written. Its error ends the import.
	BeforeKeys func() error
	// Timeout is how long the cluster or a source may be unavailable. The default is one minute.
	Timeout time.Duration
	// Notify, unless nil, receives events that an operator should see. It may be called from several goroutines.
	Notify func(message string)
}

// An Importer runs one import.
type Importer struct {
	options Options
	tally   tally
	copier  *libraryCopier
	written atomic.Int64
	read    atomic.Int64 // bytes of the file or snapshots
	// wasEmpty says that all selected keys of the cluster come from this import.
	wasEmpty bool

	mu        sync.Mutex
	phase     Phase
	size      int64 // the total bytes of the files or snapshots, or -1 if unknown
	followers []*follower
}

// New returns an importer.
func New(o Options) *Importer {
	o.Timeout = cmp.Or(o.Timeout, time.Minute)
	im := &Importer{options: o, size: -1}
	if o.KeepExisting {
		im.tally.KeepExisting = &Outcomes{TooLargeNames: []string{}, KeptNames: []string{}}
	}
	im.tally.mayEvict = o.MayEvict
	im.copier = newLibraryCopier(im)
	return im
}

// ErrInterrupted means that the context ended before all keys were written.
var ErrInterrupted = errors.New("the import was interrupted")

// A NotEmptyError refuses a cluster that holds keys, unless [Options.Replace] or [Options.KeepExisting] is set.
type NotEmptyError struct{ Keys int64 }

func (e *NotEmptyError) Error() string {
	return fmt.Sprintf("the cluster already holds %s; add --replace to overwrite the keys that are imported and keep the others, "+
		"add --keep-existing to import only the keys of a file that the cluster lacks, or run FLUSHALL first", Count(e.Keys, "key"))
}

// A selectionNotEmpty does not advise FLUSHALL, which would also delete the keys that are not selected.
type selectionNotEmpty struct{ *NotEmptyError }

func (e selectionNotEmpty) Error() string {
	return fmt.Sprintf("the cluster already holds %s that --db and --match select; add --replace to overwrite the keys that are "+
		"imported and keep the others, add --keep-existing to import only the keys of a file that the cluster lacks, "+
		"or delete the selected keys first", Count(e.Keys, "key"))
}

func (e selectionNotEmpty) Unwrap() error { return e.NotEmptyError }

// A Phase is what an import is doing.
type Phase string

// The phases.
const (
	Checking  Phase = "checking"  // it reads a file or snapshot without writing
	Waiting   Phase = "waiting"   // the source prepares its snapshot
	Loading   Phase = "loading"   // it writes the keys of a file or snapshot
	Scanning  Phase = "scanning"  // it copies keys with SCAN and DUMP
	Following Phase = "following" // it applies the source's writes
)

// Progress is the state of a running import.
type Progress struct {
	Phase Phase `json:"phase"`
	Keys  int64 `json:"keys"`
	// Bytes is how much has been read. Size is the total, or -1 if that is unknown.
	Bytes int64 `json:"bytes"`
	Size  int64 `json:"size"`
	// Lag is set while the import is following.
	Lag *Lag `json:"lag,omitempty"`
}

// Progress may be called at any time, from any goroutine. Its phase is empty until the work begins.
func (im *Importer) Progress() Progress {
	im.mu.Lock()
	defer im.mu.Unlock()
	p := Progress{Phase: im.phase, Keys: im.tally.keys(), Bytes: im.read.Load(), Size: im.size}
	if lag, following := totalLag(im.followers); following {
		p.Phase, p.Lag = Following, &lag
	}
	return p
}

// begin starts a pass over the data.
func (im *Importer) begin(phase Phase, size int64) {
	im.tally.reset()
	im.read.Store(0)
	im.written.Store(0)
	im.enter(phase, size)
}

func (im *Importer) enter(phase Phase, size int64) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.phase, im.size = phase, size
	if phase == Loading && im.options.Cluster == nil {
		im.phase = Checking
	}
}

func (im *Importer) notify(format string, args ...any) {
	if im.options.Notify != nil {
		im.options.Notify(fmt.Sprintf(format, args...))
	}
}

func (im *Importer) beforeKeys() error {
	if im.options.BeforeKeys == nil || im.options.Cluster == nil {
		return nil
	}
	return im.options.BeforeKeys()
}

func (im *Importer) report() Report {
	im.copier.addToTally()
	r := im.tally.report()
	r.Written = im.written.Load()
	hasRead := r.RDBVersion != 0 || r.Scanned
	if hasRead && r.Keys == 0 && !im.options.Selection.isEverything() {
		r.Warnings = append(r.Warnings, "The selection matches no key that can be imported.")
	}
	return r
}

// newWriter returns one of several writers that share the memory budget, or nil if there is no cluster.
func (im *Importer) newWriter(writers int) *writer {
	if im.options.Cluster == nil {
		return nil
	}
	return newWriter(im.options.Cluster, im.options.Timeout, max(writerBudget/writers, 2*maxBatch), &im.written)
}

// levelTimeout is how long a new cluster may take to reach its feature level.
const levelTimeout = 10 * time.Second

// prepare checks that the cluster can take an import.
func (im *Importer) prepare(ctx context.Context) error {
	if im.options.KeepExisting && (im.options.Replace || im.options.Cluster == nil) {
		return errors.New("the option KeepExisting needs a Cluster, and excludes Replace")
	}
	if err := im.options.Selection.Validate(); err != nil || im.options.Cluster == nil {
		return err
	}
	if err := im.awaitLevel(ctx); err != nil {
		return err
	}
	var keys int64
	counted := make(chan error, 1)
	go func() {
		var err error
		if !im.options.KeepExisting {
			keys, err = im.countSelected()
		}
		if err == nil {
			im.compareClocks()
		}
		counted <- err
	}()
	select {
	case <-ctx.Done():
		return ErrInterrupted
	case err := <-counted:
		if err != nil || im.options.KeepExisting {
			return err
		}
	}
	im.wasEmpty = keys == 0
	if im.wasEmpty || im.options.Replace {
		return nil
	}
	if !im.options.Selection.isEverything() {
		return selectionNotEmpty{&NotEmptyError{keys}}
	}
	return &NotEmptyError{keys}
}

// awaitLevel gives a new cluster the time to reach the feature level that an import needs.
func (im *Importer) awaitLevel(ctx context.Context) error {
	cluster := im.options.Cluster
	level := cluster.Map().Level
	for end := time.Now().Add(min(levelTimeout, im.options.Timeout)); level < store.MigrationLevel; {
		if time.Now().After(end) {
			return fmt.Errorf("an import needs feature level %d, but the cluster is at level %d; upgrade and start all nodes, "+
				"and end a trial with 'understudy upgrade --finish'", store.MigrationLevel, level)
		}
		if !sleep(ctx, 50*time.Millisecond) {
			return ErrInterrupted
		}
		asking, cancel := context.WithDeadline(ctx, end)
		if m, err := cluster.Admin(asking, directory.Command{}); err == nil {
			level = m.Level
		}
		cancel()
	}
	im.tally.onlyShortKeys = level < store.LimitsLevel
	return nil
}

// onEachPartition returns calls that together cover all keys. If the partition count can change, that is a single call.
func (im *Importer) onEachPartition(ops ...store.Op) []*router.Call {
	m := im.options.Cluster.Map()
	if m.Level >= store.LayoutLevel {
		return []*router.Call{{Ops: ops, Partition: router.Everywhere}}
	}
	calls := make([]*router.Call, m.Partitions())
	for p := range calls {
		calls[p] = &router.Call{Ops: ops, Partition: p}
	}
	return calls
}

// run submits calls together and waits for all of them, so that no write is left in flight.
func (im *Importer) run(calls ...*router.Call) error {
	done := make(chan struct{}, len(calls))
	for _, call := range calls {
		call.Timeout, call.Done = im.options.Timeout, func(*router.Call) { done <- struct{}{} }
	}
	im.options.Cluster.Submit(calls)
	for range calls {
		<-done
	}
	if i := slices.IndexFunc(calls, func(c *router.Call) bool { return c.Err != nil }); i >= 0 {
		return explainCall(calls[i].Err)
	}
	return nil
}
