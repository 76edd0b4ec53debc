package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The partition count of an elastic cluster can change. The harness then follows the layouts that the logs commit,
// which are ahead of the layout in the map.

// layout returns the newest layout.
func (r *run) layout() ring.Layout {
	if r.monitor.rounds == nil {
		return r.places.Placement()
	}
	return r.monitor.rounds.Layout()
}

// locate returns the partition that holds a key, or is about to receive it.
func (r *run) locate(key []byte) int {
	layout := r.layout()
	return layout.Locate(key)
}

// partitions returns the number of partitions that may hold keys.
func (r *run) partitions() int { return r.layout().Span() }

// groupMap returns a map that has all groups, including groups beyond the partition count.
func (r *run) groupMap() ring.Map {
	if r.monitor.directory == nil {
		return r.places
	}
	return r.newestMap()
}

// groups yields the directory group if there is one, and then the groups of all partitions.
func (r *run) groups() iter.Seq[int] { return r.groupMap().Groups() }

// groupOfTarget returns the group whose leader a strike hits. If the partition has no group yet, another partition is
// used.
func (r *run) groupOfTarget(t plan.Target) int {
	if t.Controller {
		return ring.Directory
	}
	return t.LeaderOf % len(r.groupMap().Owners)
}

// changePartitions asks for another partition count, and perhaps later for the current count again. An automatic count
// then becomes automatic again.
func (r *run) changePartitions(s *plan.Strike, _ actors.NodeID) func() {
	before, automatic := r.newestMap().Partitions(), r.newestMap().AutoGrow
	if s.Partitions == cmp.Or(r.newestMap().Resize.Partitions, before) {
		return nil
	}
	r.request(directory.Command{Kind: directory.Resize, Partitions: s.Partitions})
	return func() {
		switch {
		case s.Reverts && automatic:
			r.request(directory.Command{Kind: directory.Resize, Automatic: true})
		case s.Reverts:
			r.request(directory.Command{Kind: directory.Resize, Partitions: before})
		}
	}
}

// hasResizedByItself reports whether an automatic count has changed. That moves leaders and shard channels, just as the
// fault change-partitions does.
func (r *run) hasResizedByItself() bool {
	return r.plan.Cluster.Auto && r.newestMap().Resize.Partitions != 0
}

// findUnfinishedResize returns an error unless the map and the logs have the partition count that was last requested.
func (r *run) findUnfinishedResize() error {
	m, layout := r.newestMap(), r.layout()
	switch want := cmp.Or(m.Resize.Partitions, m.Partitions()); {
	case m.Resizing():
		return fmt.Errorf("the change to a partition count of %d has not ended at %v; the controller reports %v", want, layout, r.monitor.waits)
	case m.Partitions() != want || layout.Changing() || layout.Count != want:
		return fmt.Errorf("the partition count should be %d, but the map has %d and the logs have %v", want, m.Partitions(), layout)
	}
	return r.monitor.decisions.counts.Unsuited()
}

// choosePartitions adapts a scan, a swap or a flush of one partition to a cluster in which keys move. The operation
// goes to all partitions instead, except for some scans that name the layout that they assume.
func (t *thread) choosePartitions(e *operation) {
	if !t.keysMove || e.onFamily || !e.ops[0].Keyless() {
		return
	}
	if layout := t.layout(); e.ops[0].Kind == store.Scan && layout.Number > 0 && !layout.Changing() && t.chance.Chance(0.5) {
		e.assumes = layout.Number + 1
		return
	}
	e.inAll = true
}

// spansAtFirst reports whether e uses several partitions of the first layout. Only then may a client refuse it for
// lack of a feature level. A call that works must not fail because its keys move.
func (t *thread) spansAtFirst(e *operation) bool {
	first := ring.Layout{Count: t.plan.Cluster.Partitions}
	isApart := func(key string) bool { return first.Locate([]byte(key)) != first.Locate([]byte(e.keys[0])) }
	return first.Count > 1 && (e.everywhere() || slices.ContainsFunc(e.keys, isApart))
}

// longValuesAreReadable reports whether every client can read a long value. With scaled limits that takes a large
// command, which a client sends only after it has learned that the cluster has left its first feature level.
func (t *thread) longValuesAreReadable() bool {
	isBehind := func(other *thread) bool { return !other.hasTypes }
	needsLevel := t.plan.Elastic.Enabled() && t.plan.Limits.Scale > 0
	return !t.monitor.exemptions.Excuses(exempt.BelowFeatureLevel, needsLevel && slices.ContainsFunc(t.threads(), isBehind))
}

// neededCoordinator reports whether the answer to e, which spans partitions now, shows that its client can use the
// coordinator. A client merges the results of a scan by itself, and may have sent e before the keys moved apart.
func (t *thread) neededCoordinator(e *operation) bool {
	return !e.blocks && !e.inAll && (t.plan.Cluster.Partitions == 1 || t.spansAtFirst(e))
}
