package check

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A key has one history, whichever partitions hold it. A move only changes which log's clock expires the key. Until a
// session has passed the move of a key, it may read that key in its former partition. Only the key's own changes then
// determine how fresh that read must be.

// placement returns the layout of the last move that was committed, or the first layout.
func (q *Sequential) placement() ring.Layout {
	return layoutAt(q.Partitions, q.layouts, math.MaxInt64)
}

// move hands the keys that have left each partition to their new timelines. They are locked in both.
func (q *Sequential) move(stamp raft.Stamp, layout ring.Layout) {
	sources := q.placement().Span()
	q.layouts = append(q.layouts, layoutChange{int64(stamp), layout})
	for p := range sources {
		source := q.partition(groupOfPartition(p))
		source.names = slices.DeleteFunc(source.names, func(name string) bool {
			target := q.partition(q.groupOfCell(name))
			if target == source {
				return false
			}
			target.names = append(target.names, name)
			if i := slices.Index(source.expiring, name); i >= 0 {
				source.expiring, target.expiring = slices.Delete(source.expiring, i, i+1), append(target.expiring, name)
			}
			return true
		})
		for other := range layout.Span() {
			q.partition(groupOfPartition(other)).adoptReads(source.ahead)
		}
	}
}

// adoptReads lets the next entries of the partition contradict reads whose keys it may have received.
func (p *partitionHistory) adoptReads(reads []*SessionCall) {
	for _, c := range reads {
		if !slices.Contains(p.ahead, c) {
			p.ahead = append(p.ahead, c)
		}
	}
}

// changeBefore returns the stamp of the last change of a key that was committed before a moment of the run, or zero.
func (h keyHistories) changeBefore(name string, at time.Duration) raft.Stamp {
	for _, state := range slices.Backward(h[name]) {
		if state.committed < at {
			return state.stamp
		}
	}
	return 0
}

// keyStamps has a stamp for each key.
type keyStamps map[string]raft.Stamp

// WriteAcknowledged is called when a client answered a write that ran with that stamp, in a session or not.
func (q *Sequential) WriteAcknowledged(client Client, ops []store.Op, stamp raft.Stamp) {
	if q.written[client] == nil {
		q.written[client] = keyStamps{}
	}
	for _, name := range sortedKeys(ops) {
		if slices.ContainsFunc(q.keys[name], func(s keyState) bool { return s.stamp == stamp }) {
			q.written[client][name] = max(q.written[client][name], stamp)
		}
	}
}

// cellsReadBy returns the cells whose states a read shows.
func (q *Sequential) cellsReadBy(ops []store.Op) (names []string) {
	for i := range ops {
		for _, key := range UsedKeys(ops[i]) {
			names = append(names, cellName(ops[i].DB, key))
		}
	}
	return names
}

// demandByKey records the changes of its keys that a read beginning now must see. A read has a single position, so the
// highest demand of any key applies.
func (c *SessionCall) demandByKey() {
	s, q := c.session, c.session.check
	var synced, written, recent raft.Stamp
	c.changed = keyStamps{}
	for _, name := range q.cellsReadBy(c.ops) {
		c.changed[name] = q.keys.changeBefore(name, never)
		synced, written = max(synced, s.syncedKeys[name]), max(written, q.written[s.options.Pool][name])
		recent = max(recent, q.keys.changeBefore(name, q.now()-s.options.MaxStaleness))
	}
	c.byKey = s.demands(synced, written, recent)
	if names := q.domains[Domain(c.ops[0].Key)]; c.ops[0].Kind == store.Scan && len(names) > 0 {
		c.groups = nil // the scan goes to all partitions, but shows only these
		for _, p := range partitionsOf(keysOfCells(names), q.placement()) {
			c.groups = append(c.groups, groupOfPartition(p))
		}
	}
}

// demands returns the demands for the stamps of the last Sync, the pool's writes and the bound on staleness.
func (s *Session) demands(synced, written, recent raft.Stamp) []demand {
	demands := []demand{
		{synced, SyncCatchesUp, "its last Sync"},
		{written, PoolsReadTheirWrites, "a write that its client had acknowledged"},
	}
	if d := s.options.MaxStaleness; d > 0 {
		demands = append(demands, demand{recent, StalenessBounded, fmt.Sprintf("its MaxStaleness of %v allows", d)})
	}
	return demands
}
