package client

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
)

// Reasons why a [Mirror] ends, for [errors.Is].
var (
	ErrMirrorClosed   = router.ErrMirrorClosed
	ErrMirrorTooLarge = router.ErrMirrorTooLarge // See [MaxMemory].
)

// A Mirror keeps the strings with a prefix in the program's memory. It continues by itself through failovers, restarts, flushes and
// moves of keys, and no write ever waits for it. It is safe for concurrent use.
//
// A mirror ends if its keys outgrow [MaxMemory], if its user may no longer read them, or if it or its client is closed. Sessions then
// read from the cluster again, and [Mirror.Err] and [Mirror.Changes] report the reason.
type Mirror struct {
	client *Client
	prefix string
	keys   *router.Mirror
	closed atomic.Bool
}

// A Change says what a key of a [Mirror] holds now.
type Change struct {
	Key string
	// Value is the key's string, unless Deleted or TooLong is set.
	Value string
	// Deleted says that the key no longer holds a string.
	Deleted bool
	// Expired says that the key was deleted, and that its TTL has run out.
	Expired bool
	// TooLong says that the string exceeds 1 MiB. Read it with [Client.Get].
	TooLong bool
}

// Mirror loads the strings whose keys begin with prefix, and keeps them current until [Mirror.Close]. The context limits only the
// load. The prefix is not a pattern, and the empty prefix stands for the whole database.
//
// While the mirror is open, Get, GetString, MGet and Exists in this client's sessions are answered from it whenever that keeps
// the guarantees of a [Session]. Other reads go to the cluster, as do those of a key that holds a collection or more than 1 MiB, or
// that is about to expire. The client's own methods stay linearizable, so they never use a mirror.
//
// It accepts the option [MaxMemory]. A user needs the permission to GET every key with the prefix. Below feature level 19, the
// error matches [ErrNotUpgraded].
func (c *Client) Mirror(ctx context.Context, prefix string, opts ...Option) (*Mirror, error) {
	_, t := c.startTrace(ctx, "MIRROR")
	if err := options(opts).check("MaxMemory"); err != nil {
		return nil, t.end(&Error{Code: Invalid, Op: "mirror", Key: prefix, Err: err})
	}
	limit, _ := options(opts).find("MaxMemory")
	keys, err := c.router.OpenMirror(ctx, router.MirrorConfig{DB: c.database, Prefix: prefix, MaxBytes: limit.bytes})
	if err != nil {
		convertDenial(err)
		return nil, t.end(err)
	}
	m := &Mirror{client: c, prefix: prefix, keys: keys}
	c.mirrors.add(m)
	return m, t.end(nil)
}

// Changes first yields all strings of the mirror, even if there are none, and then each batch of changes. A batch is sorted by key, and
// has each key at most once. The loop ends with an error when ctx or the mirror ends. Any number of loops may run at once.
//
// A key's values arrive in order, but a slow loop gets only the latest value. Writes that leave a value as it is are omitted, and so are
// changes of only a TTL. The changes of a transaction arrive in one batch if its keys are in one partition. To see keys of several
// partitions at one moment, read them with MGet in a session.
func (m *Mirror) Changes(ctx context.Context) iter.Seq2[[]Change, error] {
	return func(yield func([]Change, error) bool) {
		watcher, changed := m.client.router.WatchMirror(m.keys)
		defer watcher.Close()
		for isFirst := true; ; {
			taken, ok, err := watcher.Take()
			if err = m.reason(err); err == nil {
				err = context.Cause(ctx)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if ok && (isFirst || len(taken) > 0) {
				if !yield(convertChanges(taken), nil) {
					return
				}
				isFirst = false
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

func convertChanges(taken []router.MirrorChange) []Change {
	changes := make([]Change, len(taken))
	for i, change := range taken {
		changes[i] = Change(change)
	}
	return changes
}

// Age returns how old the mirror may be: it has every write that was acknowledged more than this long ago. That is up to about a second
// while nothing changes, and grows while a partition's leader is unreachable. After the mirror's end, it is the longest duration.
func (m *Mirror) Age() time.Duration {
	age, _ := m.keys.Age()
	return age
}

// Err returns why the mirror has ended, or nil.
func (m *Mirror) Err() error {
	_, err := m.keys.Age()
	return m.reason(err)
}

// reason returns the error of the router's mirror as this package reports it. The router learns of a Close only a moment later.
func (m *Mirror) reason(err error) error {
	var ended *Error
	switch {
	case errors.As(err, &ended):
		converted := *ended
		convertDenial(&converted)
		return &converted
	case m.closed.Load():
		return &Error{Code: Invalid, Op: "mirror", Key: m.prefix, Err: ErrMirrorClosed}
	}
	return nil
}

// Close frees the mirror's memory. It may be called more than once.
func (m *Mirror) Close() error {
	if !m.closed.Swap(true) {
		m.client.mirrors.remove(m)
		m.client.router.CloseMirror(m.keys)
	}
	return nil
}

// A mirrorSet holds the mirrors of a client that are not closed.
type mirrorSet struct {
	changing sync.Mutex
	list     atomic.Pointer[[]*Mirror] // replaced as a whole
}

func (s *mirrorSet) all() []*Mirror {
	if list := s.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *mirrorSet) add(m *Mirror) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.list.Store(new(append(slices.Clip(s.all()), m)))
}

func (s *mirrorSet) remove(m *Mirror) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.list.Store(new(slices.DeleteFunc(slices.Clone(s.all()), func(other *Mirror) bool { return other == m })))
}

// mayUseMirror reports whether a mirror might answer the reads of c.
func (c *Client) mayUseMirror() bool {
	return c.session != nil && !c.linearizable && len(c.mirrors.all()) > 0
}

// readMirrored runs a read of some keys on a mirror, and reports whether it has stored their values. It reads every
// mirror that covers the keys, because the result must not be older than the changes that any of them has reported.
func (c *Client) readMirrored(ctx context.Context, name string, keys []string, values []router.MirrorValue) (answered bool) {
	if len(keys) == 0 || ctx.Err() != nil { // the usual path reports the error
		return false
	}
	_, t := c.startTrace(ctx, name)
	for _, m := range c.mirrors.all() {
		if m.covers(keys) && (!answered || m.Err() == nil) {
			answered = m.read(ctx, c.session, keys, values)
		}
	}
	if answered {
		t.end(nil)
	}
	return answered
}

// getMirrored is [Client.readMirrored] for one key.
func (c *Client) getMirrored(ctx context.Context, name, key string) (value router.MirrorValue, answered bool) {
	if !c.mayUseMirror() {
		return value, false
	}
	var values [1]router.MirrorValue
	answered = c.readMirrored(ctx, name, []string{key}, values[:])
	return values[0], answered
}

// mgetMirrored is [Client.readMirrored] for MGet.
func (c *Client) mgetMirrored(ctx context.Context, keys []string) (found map[string]string, answered bool) {
	if !c.mayUseMirror() {
		return nil, false
	}
	values := make([]router.MirrorValue, len(keys))
	if !c.readMirrored(ctx, "MGET", keys, values) {
		return nil, false
	}
	found = make(map[string]string, len(keys))
	for i, value := range values {
		if value.Found {
			found[keys[i]] = value.Text
		}
	}
	return found, true
}

func (m *Mirror) covers(keys []string) bool {
	for _, key := range keys {
		if !strings.HasPrefix(key, m.prefix) {
			return false
		}
	}
	return true
}

func (m *Mirror) read(ctx context.Context, s *router.Session, keys []string, values []router.MirrorValue) bool {
	outcome := m.keys.Read(s, keys, values)
	if outcome == router.MirrorBehind {
		return copy(values, m.client.router.AwaitMirror(ctx, m.keys, s, slices.Clone(keys))) > 0
	}
	return outcome == router.MirrorAnswered
}
