package importer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Lag says how far the cluster is behind a source. It is measured five times per second.
type Lag struct {
	// Bytes of the replication stream are not applied yet. The oldest of them were written Seconds ago.
	Bytes   int64   `json:"bytes"`
	Seconds float64 `json:"seconds"`
	// Stale counts the keys that wait to be copied again.
	Stale int `json:"staleKeys"`
	// Unknown says that a source does not answer, so the other figures are old, or that MasterLinkDown is set.
	Unknown bool `json:"unknown"`
	// MasterLinkDown says that a source is a replica that is not receiving its master's writes.
	MasterLinkDown bool `json:"masterLinkDown"`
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
		total.Bytes += lag.Bytes
		total.Seconds = max(total.Seconds, lag.Seconds)
		total.Unknown = total.Unknown || lag.Unknown
		total.MasterLinkDown = total.MasterLinkDown || lag.MasterLinkDown
		total.Stale += lag.Stale
		total.Commands += lag.Commands
		total.Recopied += lag.Recopied
	}
	return total, len(followers) > 0
}

// A sample is the replication offset with which a source answered a request that was sent at the time at.
type sample struct {
	at     time.Time
	offset int64
}

// CLUSTER NODES is expensive in a large cluster, so only some samples check the slots.
const sampleInterval, samplesPerSlotCheck = 200 * time.Millisecond, 10

// monitor samples the source's offset and role, and checks its slots, until ctx ends. The first role is the one that
// the source had before the follower connected.
func (f *follower) monitor(ctx context.Context, before role) {
	for n := 0; sleep(ctx, sampleInterval); n++ {
		now, err := f.sample(ctx, n%samplesPerSlotCheck == 0)
		if isFinal(err) {
			f.mu.Lock()
			f.monitorErr = fmt.Errorf("cannot follow %v: %w", f.shard.source, err)
			f.mu.Unlock()
			return
		}
		if err != nil {
			f.link.detached.Store(false) // let the link reconnect, which shows whether the source is gone
			continue
		}
		if now.master != before.master && now.master != "" {
			f.notify("%v has become a replica of %s.", now.server, now.master)
		}
		for address := range before.replicas {
			if _, stays := now.replicas[address]; !stays && now.master == "" {
				f.notify("%s no longer replicates %v. At its end, the import will check whether that server was promoted.", address, now.server)
			}
		}
		if now.failover == waitingForReplica && before.failover != waitingForReplica && len(before.replicas)+len(now.replicas) == 0 {
			f.abortFailover(ctx)
		}
		f.detachIfHarmful(ctx, now)
		before = now
	}
}

// waitingForReplica is the stage of FAILOVER in which the master pauses all writes until a replica has caught up.
const waitingForReplica = "waiting-for-sync"

// abortFailover ends a FAILOVER that Redis has accepted only because it counts the import as a replica. No other
// replica may connect during a failover, so the source's writes would stay paused for ever.
func (f *follower) abortFailover(ctx context.Context) {
	err := f.control.use(ctx, func(c *conn) error {
		_, err := c.do("FAILOVER", "ABORT")
		return err
	})
	if err != nil {
		f.notify("%v has paused its writes for a FAILOVER, but has no replica to promote. Run FAILOVER ABORT on it; "+
			"the import could not (%v).", f.shard.source, err)
		return
	}
	f.notify("Aborted a FAILOVER of %v, which has no replica to promote.", f.shard.source)
}

// errOtherHistory means that an offset does not refer to the stream that is being followed.
var errOtherHistory = errors.New("the replication ID of the source has changed, so the writes since then may be missing")

// checkHistory verifies that the offset of a role refers to the follower's stream.
func (f *follower) checkHistory(r role) error {
	if _, history := f.link.current(); r.history != history || r.offset < 0 {
		return errOtherHistory
	}
	return nil
}

// sample asks the source for its role, and records its offset.
func (f *follower) sample(ctx context.Context, checkSlots bool) (r role, err error) {
	at := time.Now()
	err = f.control.use(ctx, func(c *conn) (err error) {
		if r, err = askRole(c); err != nil {
			return err
		}
		f.shard.relatives.note(r)
		if err := f.checkHistory(r); err != nil || !checkSlots {
			return err
		}
		return f.shard.checkSlots(c)
	})
	if err != nil {
		return role{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sampledAt = at
	f.masterLinkDown = r.master != "" && !r.linkUp
	// If the offset is unchanged, keep the earlier sample, because its time shows how long the writes have been
	// waiting.
	if len(f.ahead) == 0 || f.ahead[len(f.ahead)-1].offset != r.offset {
		f.ahead = append(f.ahead, sample{at, r.offset})
	}
	return r, nil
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
	lag.MasterLinkDown = f.masterLinkDown
	lag.Unknown = f.masterLinkDown || time.Since(f.sampledAt) > 10*sampleInterval
	lag.IdleSeconds = time.Since(f.shownWrite).Seconds()
	applied := f.link.applied.Load()
	for _, s := range f.ahead {
		if s.offset > applied {
			lag.Bytes, lag.Seconds = s.offset-applied, max(lag.Seconds, time.Since(s.at).Seconds())
		}
	}
	return lag, f.following
}
