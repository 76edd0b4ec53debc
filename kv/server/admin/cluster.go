package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
)

// An Observation is the state of the whole cluster at one moment, as the status subcommand would report it.
type Observation struct {
	View    status.View
	Summary status.Cluster
	// At is when the last answer arrived. It is zero if the cluster has not been observed yet.
	At time.Time

	expires  time.Time
	replaced chan struct{} // closed when there is a newer observation
	page     func() []byte // the JSON for the status page, encoded at most once
}

const (
	// An observation is reused for a second, or for longer in a cluster where it costs more.
	minObservationLife = time.Second
	lifePerMember      = 20 * time.Millisecond
	lifePerPartition   = 500 * time.Microsecond
	// maxStaleness is for how long after its expiry an observation counts as recent.
	maxStaleness = 5 * time.Second
	// silentTimeout is how long a node is given to answer if it has already missed its heartbeats.
	silentTimeout = 200 * time.Millisecond
)

// Cluster returns the newest observation of the cluster, which must not be changed. If that has expired, Cluster waits
// for the next one until ctx ends. All callers share each observation, and no node is asked while nobody calls.
func (m *Monitor) Cluster(ctx context.Context) *Observation {
	o := m.observation.Load()
	if time.Now().Before(o.expires) {
		return o
	}
	select {
	case m.wanted <- struct{}{}:
	default: // another caller has asked already
	}
	select {
	case <-o.replaced:
	case <-ctx.Done():
	}
	return m.observation.Load()
}

// RecentCluster is [Monitor.Cluster] with a time limit of wait. If that leaves only an observation that expired several
// seconds ago, it waits for up to longer more.
func (m *Monitor) RecentCluster(ctx context.Context, wait, longer time.Duration) (o *Observation) {
	for _, limit := range []time.Duration{wait, longer} {
		limited, cancel := context.WithTimeout(ctx, limit)
		o = m.Cluster(limited)
		cancel()
		if o.isRecent() {
			break
		}
	}
	return o
}

func (o *Observation) isRecent() bool { return time.Since(o.expires) <= maxStaleness }

// observeOnDemand serves [Monitor.Cluster] until ctx ends.
func (m *Monitor) observeOnDemand(ctx context.Context, nodes Nodes, self actors.NodeID) {
	var survival survivalCache
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wanted:
		}
		last := m.observation.Load()
		if time.Now().Before(last.expires) {
			continue
		}
		view := status.Examine(ctx, impatientNodes{nodes, m.State().Hearings})
		if ctx.Err() != nil { // the missing answers say nothing about the other nodes
			return
		}
		o := &Observation{View: view, At: time.Now(), Summary: status.Summarize(view), replaced: make(chan struct{})}
		cost := time.Duration(len(view.Members))*lifePerMember + time.Duration(len(view.Owners))*lifePerPartition
		o.expires = o.At.Add(max(minObservationLife, cost))
		o.page = sync.OnceValue(func() []byte { return encodePage(o, self, survival.notesFor(o)) })
		m.observation.Store(o)
		close(last.replaced)
	}
}

// impatientNodes wait only briefly for a node that has missed its heartbeats, so that a dead node does not delay every
// observation.
type impatientNodes struct {
	Nodes
	hearings []wire.Hearing
}

func (n impatientNodes) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	if slices.ContainsFunc(n.hearings, func(h wire.Hearing) bool { return h.Node == id && h.Silent }) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, silentTimeout)
		defer cancel()
	}
	return n.Nodes.Status(ctx, id)
}
