package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A mirrorLoad describes a row of [Mirrors], and collects what its turns measure beyond a [turn].
type mirrorLoad struct {
	name     string
	target   *target
	prepare  func(context.Context, *mirrorLoad, time.Duration) (func() (turn, error), error) // as [side.prepare]
	compares bool                                                                            // with the previous row
	callers  int
	keys     int

	writeRate int    // of the paced writer, or zero
	mirrored  string // the prefix that other clients mirror, or empty

	library      *Library // that reads; nil for sessions with a mirror
	anyReplica   bool     // may answer the library's reads
	readsStrings bool
	batch        int  // the reads between two looks at the clock, if there are several
	neverYields  bool // between batches
	readRate     int  // zero for a closed loop
	writePercent int  // of the readers' operations
	traced       bool

	writes                        []turn
	ages                          []time.Duration
	allocations                   uint64
	sent, slow                    int64
	readerCPU, nodeCPU, mirrorCPU float64
}

// memoryBatch keeps the clock, which takes about as long as a read from memory, out of the measurement.
const memoryBatch = 256

// memoryLatency is below any round trip. A read that takes longer may have waited for the mirror, which [client.Trace] does not report.
const memoryLatency = 20 * time.Microsecond

func (l *mirrorLoad) contender() contender {
	s := side{target: l.target, routing: LeaderKnown, library: l.library, instances: OneInstance}
	if l.anyReplica {
		s.routing = ReplicaPort
	}
	w := workload{Mix: l.name, Connections: l.callers, Pipeline: max(l.batch, 1), ValueBytes: len(padding), Keys: l.keys}
	w.prepare = func(ctx context.Context, d time.Duration) (func() (turn, error), error) { return l.prepare(ctx, l, d) }
	return contender{s, w}
}

func (l *mirrorLoad) row(c Cell, all turn) MirrorRow {
	operations, seconds := float64(all.operations), all.took.Seconds()
	r := MirrorRow{Load: l.name, Cell: c, NodeCores: l.nodeCPU / seconds, MirrorCores: l.mirrorCPU / seconds}
	r.Allocations, r.ReaderCPU = float64(l.allocations)/operations, l.readerCPU/operations*1e9
	r.Age = quantile(slices.Sorted(slices.Values(l.ages)), 0.99)
	if l.writeRate > 0 {
		r.WritesPerSecond = sumTurns(l.writes).perSecond()
	}
	if l.traced {
		r.FromMemory, r.Sent = 1-float64(l.sent+l.slow)/operations, float64(l.sent)/operations
	}
	return r
}

// newVersions returns the first of a range of versions that are higher than all earlier versions.
func (f *Mirrors) newVersions() uint64 {
	f.version += 1 << 32
	return f.version
}

// A readingClient is the client of a turn's readers.
type readingClient struct {
	stores     []Store
	mirror     *client.Mirror // nil for a library
	sent, slow atomic.Int64   // counted only if the load is traced
}

func (r *readingClient) connect(ctx context.Context, l *mirrorLoad) (err error) {
	if l.library != nil {
		s := l.contender()
		r.stores, err = s.connectLibrary(ctx, s.load)
		return err
	}
	config := client.Config{Addresses: peerAddresses(l.target.cluster), TLS: l.target.tls}
	if l.traced {
		config.Hook = r.count
	}
	c, err := client.New(ctx, config)
	if err != nil {
		return err
	}
	if r.stores, err = goStores(ctx, c, InstanceConfig{Callers: l.callers, Sequential: true}); err != nil {
		return err
	}
	for i := 0; l.readsStrings && i < len(r.stores); i++ {
		r.stores[i] = stringStore{r.stores[i].(goStore)}
	}
	r.mirror, err = c.Mirror(ctx, busyPrefix)
	return err
}

func (r *readingClient) count(_ context.Context, t client.Trace) {
	if t.Attempts > 0 {
		r.sent.Add(1)
	} else if t.Duration > memoryLatency {
		r.slow.Add(1)
	}
}

// A stringStore reads with GetString, and does not copy the value.
type stringStore struct{ goStore }

func (s stringStore) Get(ctx context.Context, key string) ([]byte, error) {
	value, _, err := s.client.GetString(ctx, key)
	return bytesOf(value), err
}

func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// prepareReads prepares callers that read random keys. The writer beside them has its own process, because in this one it would wait
// for the callers' time slices.
func (f *Mirrors) prepareReads(ctx context.Context, l *mirrorLoad, d time.Duration) (func() (turn, error), error) {
	var r readingClient
	if err := r.connect(ctx, l); err != nil {
		return nil, err
	}
	keys, version := keyNames(busyPrefix, l.keys), f.newVersions()
	seen, ages := make([]versions, l.callers), make([][]time.Duration, l.callers)
	for i := range seen {
		seen[i] = make(versions, l.keys)
	}
	operate := func(ctx context.Context, caller int) error {
		n := rand.N(l.keys)
		if l.writePercent > 0 && rand.N(100) < l.writePercent { // such a load has one caller
			version++
			seen[caller][n] = version
			return r.stores[caller].Put(ctx, keys[n], versionedValue(n, version))
		}
		value, err := r.stores[caller].Get(ctx, keys[n])
		if err != nil {
			return err
		}
		return seen[caller].check(n, value)
	}
	run := func(ctx context.Context, d time.Duration) (turn, error) {
		loop := closedLoop{callers: l.callers, pipeline: l.batch, prepare: pace(ctx, l.callers, l.readRate)}
		loop.exchange = func(caller int) (err error) {
			for i := 0; i < max(l.batch, 1) && err == nil; i++ {
				err = operate(ctx, caller)
			}
			if r.mirror != nil && l.writeRate > 0 {
				ages[caller] = append(ages[caller], r.mirror.Age())
			}
			if l.batch > 0 && !l.neverYields {
				runtime.Gosched() // or the client's own goroutines would wait for every caller's time slice, and apply few changes
			}
			return err
		}
		return loop.runFor(d)
	}
	if err := awaitValues(ctx, r.stores[0], keys, nil); err != nil { // fills a cache
		return nil, err
	}
	var writer *helper
	if l.writeRate > 0 {
		var err error
		if writer, err = f.startHelper(ctx, l.target, helperJob{Keys: l.keys, WriteRate: l.writeRate, Version: f.newVersions()}); err != nil {
			return nil, err
		}
	}
	_, err := withWatchdog(ctx, min(libraryWarmUp, d), run)
	return func() (turn, error) {
		clear(ages)
		sent, slow, allocated, used := r.sent.Load(), r.slow.Load(), allocations(), ownCPU()
		t, err := withWatchdog(ctx, d, run)
		l.readerCPU += ownCPU() - used
		l.allocations += allocations() - allocated
		l.sent += r.sent.Load() - sent
		l.slow += r.slow.Load() - slow
		l.ages = append(l.ages, slices.Concat(ages...)...)
		if err == nil && r.mirror != nil {
			err = r.mirror.Err()
		}
		if err != nil || writer == nil {
			return t, err
		}
		report, err := writer.finish()
		l.writes = append(l.writes, turn{operations: report.Writes, took: report.Took})
		return t, cmp.Or(err, awaitValues(ctx, r.stores[0], keys, report.Versions))
	}, err
}

func allocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}

// prepareWriters prepares writers. The mirrors beside them have their own process, so that they share no scheduler or garbage collector
// with the writers.
func (f *Mirrors) prepareWriters(ctx context.Context, l *mirrorLoad, d time.Duration) (_ func() (turn, error), err error) {
	var others *helper
	if l.mirrored != "" {
		if others, err = f.startHelper(ctx, l.target, helperJob{Keys: l.keys, Mirrors: f.Clients, Prefix: l.mirrored}); err != nil {
			return nil, err
		}
		if _, _, err := l.target.awaitIdle(ctx, idleTimeout); err != nil { // the loads leave garbage behind
			return nil, err
		}
	}
	w, err := dialWriter(ctx, l.target.cluster, l.keys, l.callers, l.writeRate, f.newVersions())
	if err != nil {
		return nil, err
	}
	_, err = w.loop(ctx).runFor(min(libraryWarmUp, d))
	return func() (turn, error) {
		used := l.target.cluster.CPU() // the turn's own figure would include the final check of the mirrors
		t, err := w.loop(ctx).runFor(d)
		l.nodeCPU += (l.target.cluster.CPU() - used).Seconds()
		l.writes = append(l.writes, turn{operations: t.operations, took: t.took})
		if err != nil || others == nil {
			return t, err
		}
		report, err := others.finish()
		l.mirrorCPU += report.CPU / report.Took.Seconds() * t.took.Seconds()
		return t, err
	}, err
}

// prepareChanges prepares a writer and a loop over another client's changes. They share this process, and so its clock. The latencies of
// the turn are the delays of the changes.
func (f *Mirrors) prepareChanges(ctx context.Context, l *mirrorLoad, d time.Duration) (func() (turn, error), error) {
	var r readingClient
	if err := r.connect(ctx, l); err != nil {
		return nil, err
	}
	w, err := dialWriter(ctx, l.target.cluster, l.keys, 0, l.writeRate, f.newVersions())
	if err != nil {
		return nil, err
	}
	log := &changeLog{seen: make(versions, l.keys), awaited: map[int][]acknowledgment{}}
	w.acknowledged = log.noteWrite
	ctx, fail := context.WithCancelCause(ctx)
	go func() { fail(log.follow(ctx, r.mirror)) }()
	run := func(ctx context.Context, d time.Duration) (turn, error) {
		t, err := w.loop(ctx).runFor(d)
		t.latencies = log.takeDelays(ctx)
		return t, err
	}
	_, err = withWatchdog(ctx, min(libraryWarmUp, d), run)
	return func() (turn, error) {
		t, err := withWatchdog(ctx, d, run)
		l.writes = append(l.writes, turn{operations: t.operations, took: t.took})
		return t, err
	}, err
}

// A changeLog measures how long after each write a mirror reports that value or a later one.
type changeLog struct {
	mu      sync.Mutex
	seen    versions
	awaited map[int][]acknowledgment // by key
	delays  []time.Duration
}

type acknowledgment struct {
	version uint64
	at      time.Time
}

func (c *changeLog) noteWrite(key int, version uint64) {
	a := acknowledgment{version, time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen[key] >= version { // the change has overtaken the reply
		c.delays = append(c.delays, 0)
	} else {
		c.awaited[key] = append(c.awaited[key], a)
	}
}

func (c *changeLog) noteChange(change client.Change) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var key int
	if _, err := fmt.Sscanf(change.Key, busyPrefix+"%d", &key); err != nil || key < 0 || key >= len(c.seen) {
		return fmt.Errorf("the mirror reported the unknown key %q", change.Key)
	}
	err := c.seen.check(key, bytesOf(change.Value))
	awaited := c.awaited[key]
	for ; len(awaited) > 0 && awaited[0].version <= c.seen[key]; awaited = awaited[1:] {
		c.delays = append(c.delays, time.Since(awaited[0].at))
	}
	c.awaited[key] = awaited
	if len(awaited) == 0 {
		delete(c.awaited, key)
	}
	return err
}

// follow notes the changes of a mirror until there is an error.
func (c *changeLog) follow(ctx context.Context, m *client.Mirror) error {
	for changes, err := range m.Changes(ctx) {
		for _, change := range changes {
			err = errors.Join(err, c.noteChange(change))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeDelays waits until every write has been reported, or until ctx ends.
func (c *changeLog) takeDelays(ctx context.Context) (delays []time.Duration) {
	for isComplete := false; !isComplete && ctx.Err() == nil; sleep(ctx, time.Millisecond) {
		c.mu.Lock()
		delays = append(delays, c.delays...)
		c.delays, isComplete = nil, len(c.awaited) == 0
		c.mu.Unlock()
	}
	return delays
}

func peerAddresses(c *processes.Cluster) (addresses []string) {
	for i := range c.Members {
		addresses = append(addresses, c.PeerAddress(i))
	}
	return addresses
}
