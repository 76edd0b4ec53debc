package importer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv"
)

// A Mode says how a running server is copied.
type Mode uint8

// The modes. Follow and Once fall back to Scan if the source refuses replication.
const (
	// Follow copies a snapshot and then applies the source's writes. When the context ends, it applies what the source
	// has written until then, and returns.
	Follow Mode = iota
	// Once is like Follow, but returns when it has caught up with the writes that were made during the snapshot.
	Once
	// Scan copies the keys one by one, with SCAN and DUMP. It sees no single moment of the source.
	Scan
)

// maxRestarts is how often an import starts over because the source has outrun its backlog.
const maxRestarts = 2

// Redis imports a running server, or all masters of the Redis Cluster that it belongs to.
func (im *Importer) Redis(ctx context.Context, source Source, mode Mode) (Report, error) {
	err := im.copyServer(ctx, source, mode)
	r := im.report()
	if err != nil && ctx.Err() != nil && r.Followed == nil {
		err = ErrInterrupted
	}
	return r, err
}

func (im *Importer) copyServer(ctx context.Context, source Source, mode Mode) error {
	im.tally.countOnce()
	if im.options.Cluster != nil { // the operator must not learn of this only after the switch-over
		im.tally.firstOmission = func(what, name string) { im.notify("Not supported, and left out: %s, such as %s.", what, name) }
	}
	shards, server, err := discover(ctx, source)
	if err != nil {
		return err
	}
	im.tally.update(func(r *Report) { r.Server = server })
	if err := im.prepare(ctx); err != nil {
		return err
	}
	if shards[0].slots != nil {
		im.notify("%v belongs to a Redis Cluster with %s.", source, Count(int64(len(shards)), "master"))
	}
	if im.options.Cluster != nil && !im.wasEmpty {
		defer im.tally.warn("The cluster was not empty. Its old keys stay unless the source has them too, even if the source has deleted them.")
	}
	for restarts := 0; mode != Scan; restarts++ {
		err := im.replicate(ctx, shards, mode == Once)
		if refused, is := errors.AsType[*replicationRefused](err); is {
			im.notify("%v does not allow replication: %v. Scanning its keys instead.", source, refused.error)
			break
		}
		// Starting over deletes the copy. An overrun proves that the source is still being written to, so clients have
		// not switched yet. After any other loss, the copy may be all that is left.
		lost, is := errors.AsType[*lostPosition](err)
		if !is || !lost.overrun || !im.wasEmpty || restarts == maxRestarts || ctx.Err() != nil {
			return err
		}
		im.notify("Deleting the copied keys and starting over, because %v.", lost)
		if err := im.run(im.onEachPartition(kv.Op{Kind: kv.Clear})...); err != nil {
			return err
		}
	}
	return im.scan(ctx, shards)
}

// A replicationRefused means that a source has rejected a command of replication before anything was written.
type replicationRefused struct{ error }

// replicate copies the shards as their replica. The end of interrupt stops a snapshot at once, but lets the
// followers drain.
func (im *Importer) replicate(interrupt context.Context, shards []*shard, once bool) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(interrupt))
	defer cancel()
	stopOnInterrupt := context.AfterFunc(interrupt, cancel)
	im.begin(Waiting, -1)
	followers := make([]*follower, len(shards))
	for i, s := range shards {
		followers[i] = im.newFollower(s, len(shards))
	}
	// Each master delays its answer until it starts to save, and drops a replica that then does not read for a minute.
	err := together(followers, cancel, func(f *follower) error {
		switch err := f.connect(ctx); {
		case isRefused(err):
			return &replicationRefused{err}
		case err == nil, errors.Is(err, errResharded):
			return err
		default:
			return fmt.Errorf("cannot replicate from %v: %w; if the server does not support replication, add --scan", f.shard.source, err)
		}
	})
	if err != nil {
		return err
	}
	im.setFollowers(followers)
	defer im.setFollowers(nil)

	// The followers drain together, so that all shards are copied up to the same moment or later.
	drain := make(chan struct{})
	var loaded atomic.Int64
	afterLastSnapshot := func() {
		if stopOnInterrupt(); once {
			close(drain)
			return
		}
		stop := context.AfterFunc(interrupt, func() { close(drain) })
		context.AfterFunc(ctx, func() { stop() })
	}
	err = together(followers, cancel, func(f *follower) error {
		go f.link.acknowledge(ctx)
		if err := f.loadSnapshot(ctx, len(shards) == 1); err != nil || im.options.Cluster == nil {
			return err
		}
		if loaded.Add(1) == int64(len(followers)) {
			afterLastSnapshot()
		}
		return f.follow(ctx, interrupt, drain)
	})
	if lag, following := totalLag(followers); following {
		followed := &Followed{Commands: lag.Commands, Recopied: lag.Recopied, CaughtUp: err == nil && lag.Stale == 0}
		for _, f := range followers {
			followed.StillWritten = followed.StillWritten || f.stillWritten
		}
		im.tally.update(func(r *Report) { r.Followed = followed })
	}
	return err
}

func (im *Importer) setFollowers(followers []*follower) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.followers = followers
}

// together works on all items concurrently. The first failure calls cancel, and is returned when all have ended.
func together[T any](items []T, cancel func(), work func(T) error) error {
	var wait sync.WaitGroup
	var first sync.Once
	var failure error
	for _, item := range items {
		wait.Go(func() {
			if err := work(item); err != nil {
				first.Do(func() { failure = err })
				cancel()
			}
		})
	}
	wait.Wait()
	return failure
}

// Lag says how far the cluster is behind a source. It is measured five times per second.
type Lag struct {
	// Bytes of the replication stream are not applied yet. The oldest of them were written Seconds ago.
	Bytes   int64   `json:"bytes"`
	Seconds float64 `json:"seconds"`
	// Stale counts the keys that wait to be copied again.
	Stale int `json:"staleKeys"`
	// Unknown says that a source does not answer, so the other figures are old.
	Unknown bool `json:"unknown"`
	// IdleSeconds is the time since the last write arrived.
	IdleSeconds float64 `json:"idleSeconds"`
	Commands    int64   `json:"commands"`
	Recopied    int64   `json:"recopied"`
}

// totalLag combines the shards. It reports false until all have loaded their snapshots.
func totalLag(followers []*follower) (total Lag, following bool) {
	for i, f := range followers {
		lag, following := f.lag()
		if !following {
			return Lag{}, false
		}
		if i == 0 || lag.IdleSeconds < total.IdleSeconds {
			total.IdleSeconds = lag.IdleSeconds
		}
		total.Bytes, total.Seconds, total.Unknown = total.Bytes+lag.Bytes, max(total.Seconds, lag.Seconds), total.Unknown || lag.Unknown
		total.Stale, total.Commands, total.Recopied = total.Stale+lag.Stale, total.Commands+lag.Commands, total.Recopied+lag.Recopied
	}
	return total, len(followers) > 0
}

// A sample is the offset that a source had reached at some time after at.
type sample struct {
	at     time.Time
	offset int64
}

// CLUSTER NODES is expensive in a large cluster, so only some samples check the slots.
const sampleInterval, samplesPerSlotCheck = 200 * time.Millisecond, 10

// monitor samples the source's offset and checks its slots until ctx ends.
func (f *follower) monitor(ctx context.Context) {
	for n := 0; sleep(ctx, sampleInterval); n++ {
		if _, err := f.sample(ctx, n%samplesPerSlotCheck == 0); isFinal(err) {
			f.mu.Lock()
			f.monitorErr = fmt.Errorf("cannot follow %v: %w", f.shard.source, err)
			f.mu.Unlock()
			return
		}
	}
}

func (f *follower) sample(ctx context.Context, checkSlots bool) (sample, error) {
	s := sample{at: time.Now()}
	err := f.control.use(ctx, func(c *conn) error {
		info, err := c.do("INFO", "replication")
		if err == nil {
			s.offset, err = f.offsetIn(info.Text)
		}
		if err == nil && checkSlots {
			err = f.shard.checkSlots(c)
		}
		return err
	})
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.sampledAt = s.at; len(f.ahead) > 0 && f.ahead[len(f.ahead)-1].offset == s.offset {
			return s, nil // the earlier time says how long these writes have been waiting
		}
		f.ahead = append(f.ahead, s)
	}
	return s, err
}

// publish makes the follower's state visible to lag, and returns the time before which all writes have been applied.
func (f *follower) publish() (settled time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.ahead) > 0 && f.ahead[0].offset <= f.position {
		f.settledAt, f.ahead = f.ahead[0].at, f.ahead[1:]
	}
	f.shown = Lag{Stale: f.repairs.count(), Commands: f.commands, Recopied: f.recopied}
	f.shownWrite, f.following = f.lastWrite, true
	return f.settledAt
}

func (f *follower) lag() (lag Lag, following bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	lag = f.shown
	lag.Unknown, lag.IdleSeconds = time.Since(f.sampledAt) > 10*sampleInterval, time.Since(f.shownWrite).Seconds()
	applied := f.link.applied.Load()
	for _, s := range f.ahead {
		if s.offset > applied {
			lag.Bytes, lag.Seconds = s.offset-applied, max(lag.Seconds, time.Since(s.at).Seconds())
		}
	}
	return lag, f.following
}
