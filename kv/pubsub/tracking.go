package pubsub

import (
	"container/list"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A tracked key counts trackedKeyBytes toward [Config.TrackingBytes], plus trackedItemBytes for each connection that
// tracks it.
const trackedKeyBytes, trackedItemBytes = 160, 16

// tracking maps keys and prefixes to the connections that cache them.
type tracking struct {
	partitions         []*trackedKeys
	prefixes           subscriptions
	conns              members[*Conn] // the connections that have a tracker
	keys, items, bytes int
	maxKeys            int // or zero
	scale              scale.Percent
}

// A tracker represents a connection in the lists of tracked keys. When the connection stops tracking, those lists are
// not searched. Instead, a stopped tracker is dropped later: when the key changes or is evicted, when the key's list is
// swept, or when no connection tracks anything.
type tracker struct {
	conn     *Conn // nil once it has stopped
	prefixes map[string]struct{}
}

type trackedKeys struct {
	byKey map[string]*list.Element
	order list.List // of *trackedKey, the least recently read first
}

type trackedKey struct {
	key      string
	trackers members[*tracker]
	swept    int // how many trackers were left after the last sweep
}

// follows reports whether changes in a partition matter to any connection.
func (t *tracking) follows(partition int) bool {
	return len(t.prefixes.list) > 0 || t.partitions[partition].order.Len() > 0
}

func (t *tracking) trackerOf(c *Conn) *tracker {
	if c.tracker == nil {
		c.tracker = &tracker{conn: c, prefixes: map[string]struct{}{}}
		t.conns.add(c, t.scale)
	}
	return c.tracker
}

func (t *tracking) add(c *Conn, partition int, key string) {
	p, r := t.partitions[partition], t.trackerOf(c)
	e := p.byKey[key]
	if e == nil {
		if p.byKey == nil {
			p.byKey = map[string]*list.Element{}
		}
		e = p.order.PushBack(&trackedKey{key: key})
		p.byKey[key] = e
		t.keys, t.bytes = t.keys+1, t.bytes+trackedKeyBytes+len(key)
	}
	p.order.MoveToBack(e)
	k := e.Value.(*trackedKey)
	if k.trackers.has(r) {
		return
	}
	before := len(k.trackers.list)
	if before >= 2*k.swept { // sweeping only after the list has doubled keeps the amortized cost constant
		k.sweep()
	}
	k.trackers.add(r, t.scale)
	t.countItems(len(k.trackers.list) - before)
}

// sweep drops the trackers that have stopped.
func (k *trackedKey) sweep() {
	for _, r := range slices.Backward(k.trackers.list) {
		if r.conn == nil {
			k.trackers.remove(r)
		}
	}
	k.swept = len(k.trackers.list)
}

func (t *tracking) countItems(n int) { t.items, t.bytes = t.items+n, t.bytes+n*trackedItemBytes }

func (t *tracking) addPrefixes(c *Conn, prefixes []string) {
	r := t.trackerOf(c)
	for _, prefix := range prefixes {
		if _, known := r.prefixes[prefix]; !known {
			r.prefixes[prefix] = struct{}{}
			t.prefixes.add(prefix, c, t.scale)
		}
	}
}

// remove ends the tracking of a connection.
func (t *tracking) remove(c *Conn) {
	if c.tracker == nil {
		return
	}
	for _, prefix := range sorted(c.tracker.prefixes) {
		t.prefixes.remove(prefix, c)
	}
	c.tracker.conn, c.tracker = nil, nil
	t.conns.remove(c)
	if len(t.conns.list) == 0 {
		for _, p := range t.partitions {
			*p = trackedKeys{}
		}
		t.keys, t.items, t.bytes = 0, 0, 0
	}
}

// evict invalidates the least recently read keys of the fullest partitions, until the rest fits.
func (t *tracking) evict(limit int) {
	for t.bytes > limit || (t.maxKeys > 0 && t.keys > t.maxKeys) {
		fullest := t.partitions[0]
		for i := range t.partitions {
			if p := t.partitions[i]; p.order.Len() > fullest.order.Len() {
				fullest = p
			}
		}
		t.invalidate(fullest, fullest.order.Front())
	}
}

func (t *tracking) forget(p *trackedKeys, e *list.Element) *trackedKey {
	k := p.order.Remove(e).(*trackedKey)
	delete(p.byKey, k.key)
	t.keys, t.bytes = t.keys-1, t.bytes-trackedKeyBytes-len(k.key)
	t.countItems(-len(k.trackers.list))
	return k
}

// invalidate forgets a key and tells its connections.
func (t *tracking) invalidate(p *trackedKeys, e *list.Element) {
	k := t.forget(p, e)
	keys := [][]byte{[]byte(k.key)}
	for _, r := range k.trackers.list {
		if r.conn != nil {
			t.tell(r.conn, keys)
		}
	}
}

// invalidateForOthers is invalidate, but a connection that ignores the writer keeps tracking the key, because it may
// cache the value that it has written.
func (t *tracking) invalidateForOthers(partition int, e *list.Element, writer uint64) {
	k := e.Value.(*trackedKey)
	i := slices.IndexFunc(k.trackers.list, func(r *tracker) bool { return r.conn != nil && r.conn.ignores(writer) })
	if i < 0 {
		t.invalidate(t.partitions[partition], e)
		return
	}
	own := k.trackers.list[i]
	k.trackers.remove(own)
	t.countItems(-1)
	t.invalidate(t.partitions[partition], e)
	t.add(own.conn, partition, k.key)
}

func (c *Conn) ignores(writer uint64) bool { return writer != 0 && writer == c.ignored }

// invalidatePartition invalidates all tracked keys of a partition whose changes are no longer known.
func (t *tracking) invalidatePartition(partition int) {
	for p := t.partitions[partition]; p.order.Len() > 0; {
		t.invalidate(p, p.order.Front())
	}
}

// flushPrefixes tells the connections that track prefixes to drop their whole caches.
func (t *tracking) flushPrefixes() {
	for _, c := range t.conns.list {
		if len(c.tracker.prefixes) > 0 {
			t.tell(c, nil)
		}
	}
}

// apply invalidates what a batch of changes in a partition affects.
func (t *tracking) apply(partition int, events []store.Event) {
	p, from := t.partitions[partition], 0
	for i, event := range events {
		if event.Kind == store.KeyChanged {
			if e := p.byKey[event.Name]; e != nil {
				t.invalidateForOthers(partition, e, event.Writer())
			}
			continue
		}
		t.broadcast(events[from:i])
		from = i + 1
		if event.Kind == store.Moved { // later changes of its keys may be in other feeds
			t.invalidatePartition(partition)
			continue
		}
		for p.order.Len() > 0 {
			t.forget(p, p.order.Front())
		}
		for _, c := range t.conns.list {
			t.tell(c, nil)
		}
	}
	t.broadcast(events[from:])
}

// broadcast sends one list of changed keys for each prefix that has any.
func (t *tracking) broadcast(changes []store.Event) {
	for _, prefix := range t.prefixes.list {
		all := changedKeys(changes, prefix.name, 0)
		if all == nil {
			continue
		}
		for _, c := range prefix.conns.list {
			keys := all
			if c.ignored != 0 {
				keys = changedKeys(changes, prefix.name, c.ignored)
			}
			if keys != nil {
				t.tell(c, keys)
			}
		}
	}
}

// changedKeys returns the distinct keys with a prefix, without those that only the ignored writer has changed.
func changedKeys(changes []store.Event, prefix string, ignored uint64) (keys [][]byte) {
	seen := map[string]bool{}
	for _, e := range changes {
		if strings.HasPrefix(e.Name, prefix) && !seen[e.Name] && (ignored == 0 || e.Writer() != ignored) {
			keys, seen[e.Name] = append(keys, []byte(e.Name)), true
		}
	}
	return keys
}

// tell passes an invalidation to a connection.
func (t *tracking) tell(c *Conn, keys [][]byte) {
	c.hub.announce()
	c.hub.tell(func() { c.receiver.Invalidate(keys) })
}
