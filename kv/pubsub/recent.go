package pubsub

import (
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
)

// The keys that a script reads are known only after it has run, and may have changed by then. So a connection takes a
// mark before it sends a script, and the actor remembers after which mark each key has changed last. A key that is
// tracked late is invalidated at once, unless it is known to be unchanged since the mark.
//
// For ten seconds after a tracked script, the actor therefore follows the changes of all partitions.

// A Mark is a moment in the changes that a hub has seen: see [Conn.Mark].
type Mark uint64

const (
	// changeBuckets is the size of the table of recent changes. Keys that share a bucket are invalidated together.
	changeBuckets = 1 << 16
	// markTimeout is how long a mark waits for a cursor that has just started. After that, its keys count as changed.
	markTimeout = 500 * time.Millisecond
)

// recentChanges holds the mark of the last change of each key, by its hash.
type recentChanges struct {
	now     Mark
	buckets []Mark // nil until the first mark is taken
}

// take returns a mark that precedes all changes that are noted later. The number of buckets is a power of two.
func (r *recentChanges) take(buckets int) Mark {
	if r.buckets == nil {
		r.buckets = make([]Mark, buckets)
	}
	r.now++
	return r.now - 1
}

func (r *recentChanges) bucket(key string) *Mark {
	return &r.buckets[xxhash.Sum64String(key)&uint64(len(r.buckets)-1)]
}

// note records a batch of changes. It reports false if the batch has an event that may affect keys which it does not
// name.
func (r *recentChanges) note(events []store.Event) (named bool) {
	if r.buckets == nil {
		return true
	}
	for i := range events {
		if events[i].Kind != store.KeyChanged {
			return false
		}
		*r.bucket(events[i].Name) = r.now
	}
	return true
}

// prepareMark starts all cursors of changes, and reports whether the mark can be taken.
func (a *Actor) prepareMark(ctx actors.Context) bool {
	ready := true
	for p := range a.changes {
		c := a.changes[p]
		a.use(ctx, c)
		if (c.state != following || c.layoutAfter != 0) && a.now-c.heardAt < markTimeout {
			ready = false
		}
	}
	return ready
}

// trackSince tracks keys that were read after a mark was taken.
func (a *Actor) trackSince(c *Conn, mark Mark, keys []string) {
	var changed [][]byte
	for _, key := range keys {
		p := a.partitionOf(key)
		followed := p < len(a.changes) && a.changes[p].hasNamedSince(mark)
		if followed && *a.recent.bucket(key) <= mark {
			a.tracking.add(c, p, key)
		} else {
			changed = append(changed, []byte(key))
		}
	}
	if changed != nil {
		a.tracking.tell(c, changed)
	}
	a.tracking.evict(a.config.TrackingBytes)
}

// hasNamedSince reports whether the cursor has named all keys of its partition that have changed since a mark.
func (c *cursor) hasNamedSince(mark Mark) bool {
	return c.state == following && c.layoutAfter == 0 && c.namedSince <= mark
}
