package importer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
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
	// Scan copies the keys one by one, with SCAN and DUMP. It fails unless it can confirm that nothing has written to the
	// source meanwhile.
	Scan
)

// maxRestarts is how often an import starts over because the source has outrun its backlog.
const maxRestarts = 2

// Redis imports a running server, or all masters of the Redis Cluster that it belongs to. After following, the copy
// is complete only if there is no error, [Followed.CaughtUp] is set and [Followed.StillWritten] is not.
func (im *Importer) Redis(ctx context.Context, source Source, mode Mode) (Report, error) {
	err := im.copyServer(ctx, source, mode)
	r := im.report()
	if err != nil && ctx.Err() != nil && r.Followed == nil {
		err = ErrInterrupted
	}
	return r, err
}

func (im *Importer) copyServer(ctx context.Context, source Source, mode Mode) error {
	if im.options.KeepExisting {
		return errors.New("the option KeepExisting applies only to files, because a server's later writes would change existing keys")
	}
	im.tally.countOnce()
	if im.options.Cluster != nil { // the operator must not learn of this only after the switch-over
		im.tally.firstOmission = func(what, name string) { im.notify("Not supported, and left out: %s, such as %s.", what, name) }
	}
	shards, server, err := discover(ctx, source)
	if err != nil {
		return err
	}
	im.tally.update(func(r *Report) { r.Server, r.EvictionPolicy = server.name, server.evictionPolicy })
	if err := im.prepare(ctx); err != nil {
		return err
	}
	if err := im.beforeKeys(); err != nil {
		return err
	}
	if shards[0].slots != nil {
		im.notify("%v belongs to a Redis Cluster with %s.", source, Count(int64(len(shards)), "master"))
	} else if im.options.Cluster != nil {
		watching, stop := context.WithCancel(ctx)
		defer stop()
		go shards[0].watchRelatives(watching)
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
		if err := im.deleteSelected(nil, allDatabases()); err != nil {
			return err
		}
	}
	return im.scan(ctx, shards)
}

// A replicationRefused means that a source has rejected a command of replication before anything was written.
type replicationRefused struct{ error }

// replicate copies the shards by acting as their replica. If interrupt ends while a snapshot is loading, it stops at
// once. If interrupt ends later, the followers first apply the rest of their streams.
func (im *Importer) replicate(interrupt context.Context, shards []*shard, once bool) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(interrupt))
	defer cancel()
	stopOnInterrupt := context.AfterFunc(interrupt, cancel)
	im.begin(Waiting, -1)
	followers := make([]*follower, len(shards))
	for i, s := range shards {
		followers[i] = im.newFollower(s, i, len(shards))
	}
	// Each master delays its answer until it starts to save, and drops a replica that then does not read for a minute.
	err := together(followers, cancel, func(f *follower) error {
		switch err := f.connect(ctx); {
		case isRefused(err):
			return &replicationRefused{err}
		case err == nil, errors.Is(err, errResharded):
			return err
		case f.firstRole.master != "" && !f.firstRole.linkUp:
			return fmt.Errorf("cannot replicate from %v, because it is a replica whose link to its master %s is down; "+
				"import from the master", f.shard.source, f.firstRole.master)
		default:
			return fmt.Errorf("cannot replicate from %v: %w; if the server cannot replicate, stop the writers and add --scan", f.shard.source, err)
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
		stopOnInterrupt()
		if once {
			close(drain)
			return
		}
		stop := context.AfterFunc(interrupt, func() { close(drain) })
		context.AfterFunc(ctx, func() { stop() })
	}
	err = together(followers, cancel, func(f *follower) error {
		go f.link.acknowledge(ctx)
		go f.monitor(ctx, f.firstRole)
		if err := f.loadSnapshot(ctx, len(shards) == 1); err != nil || im.options.Cluster == nil {
			return err
		}
		if loaded.Add(1) == int64(len(followers)) {
			afterLastSnapshot()
		}
		return f.follow(ctx, interrupt, drain)
	})
	lag, following := totalLag(followers)
	if !following {
		return err
	}
	followed := &Followed{Commands: lag.Commands, Recopied: lag.Recopied}
	var masters []string
	var rivals []error
	for _, f := range followers {
		followed.StillWritten = followed.StillWritten || f.stillWritten
		masters = append(masters, f.master.server.Address)
		rivals = append(rivals, f.rival)
	}
	if err == nil && lag.Stale == 0 && !followed.StillWritten {
		err = im.confirmMasters(masters, rivals)
	}
	followed.CaughtUp = err == nil && lag.Stale == 0
	im.tally.update(func(r *Report) { r.Followed = followed })
	return err
}

func (im *Importer) setFollowers(followers []*follower) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.followers = followers
}

// together calls work for all items concurrently, and waits for all calls. The first failure calls cancel, and is the
// result.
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
