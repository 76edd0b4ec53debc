package mirror

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// A Change says what a key holds now.
type Change struct {
	Key string
	// Value is the key's string, unless Deleted or TooLong is set.
	Value string
	// Deleted says that the key no longer holds a string.
	Deleted bool
	// Expired says that the key was deleted, and that its TTL has run out.
	Expired bool
	// TooLong says that the string is longer than a mirror holds.
	TooLong bool
}

// A Watcher collects the keys whose values differ from what its owner has taken. It keeps no values in between, so a slow owner
// causes no backlog.
type Watcher struct {
	changed func()
	pending map[string]pendingKey // nil until the owner has taken all keys
	waits   bool                  // changed has not been called since the last Take
}

// A pendingKey is a key whose value the owner of a watcher lacks.
type pendingKey struct {
	taken   *state // what the owner has seen, or nil
	current *state
	expired bool
}

// Watch returns a watcher, which calls changed when there is something to take, once after each [Copy.Take].
func (c *Copy) Watch(changed func()) *Watcher {
	w := &Watcher{changed: changed}
	c.watchers = append(c.watchers, w)
	return w
}

// Unwatch ends a watcher.
func (c *Copy) Unwatch(w *Watcher) {
	c.watchers = slices.DeleteFunc(c.watchers, func(other *Watcher) bool { return other == w })
}

// WakeWatchers calls the function of every watcher.
func (c *Copy) WakeWatchers() {
	for _, w := range c.watchers {
		w.changed()
	}
}

func (w *Watcher) wakeIfDue() {
	if w.waits && (w.pending == nil || len(w.pending) > 0) {
		w.waits = false
		w.changed()
	}
}

// A Batch is what a watcher has taken. Turning it into changes needs no access to the copy, so no reader has to wait for that.
type Batch struct {
	all     []keyState
	changed map[string]pendingKey
}

type keyState struct {
	key string
	*state
}

// Take returns all keys at its first call, and then what has changed since the last call. From then on, no session reads an older
// value than the batch has. It reports false while the copy is busy.
func (c *Copy) Take(w *Watcher) (b Batch, ok bool) {
	w.waits = true
	switch {
	case c.IsBusy():
		return b, false
	case w.pending == nil:
		b.all = make([]keyState, 0, len(c.keys))
		for key, s := range c.keys { // any order: Changes sorts them
			b.all = append(b.all, keyState{key, s})
		}
	case len(w.pending) == 0:
		return b, true
	}
	b.changed, w.pending = w.pending, map[string]pendingKey{}
	c.forgetEarlier()
	return b, true
}

// Changes returns the changes of the batch, in the order of their keys.
func (b Batch) Changes() []Change {
	changes := make([]Change, 0, len(b.all)+len(b.changed))
	for _, k := range b.all {
		if k.isString() {
			changes = append(changes, k.change(k.key))
		}
	}
	for key, pending := range b.changed { // any order: sorted below
		change := pending.current.change(key)
		change.Expired = pending.expired
		changes = append(changes, change)
	}
	slices.SortFunc(changes, func(a, b Change) int { return strings.Compare(a.Key, b.Key) })
	return changes
}

// note records that a key's state s replaces old, which may be nil, at a [follow.Page.Time].
func (w *Watcher) note(key string, old, s *state, time int64) {
	if w.pending == nil || looksSame(old, s) {
		return
	}
	pending, isPending := w.pending[key]
	if !isPending {
		pending.taken = old
	}
	if looksSame(pending.taken, s) {
		delete(w.pending, key)
		return
	}
	pending.current = s
	pending.expired = s.content == follow.Absent && old.deadline != 0 && old.deadline < time
	w.pending[key] = pending
}

// isString accepts nil.
func (s *state) isString() bool {
	return s != nil && (s.content == follow.String || s.content == follow.LongString)
}

// looksSame reports whether two states, which may be nil, are the same to a watcher.
func looksSame(a, b *state) bool {
	switch {
	case !a.isString() || !b.isString():
		return a.isString() == b.isString()
	case a.content == follow.LongString:
		return b.content == follow.LongString && a.since == b.since
	}
	return b.content == follow.String && a.text == b.text
}

func (s *state) change(key string) Change {
	if !s.isString() {
		return Change{Key: key, Deleted: true}
	}
	return Change{Key: key, Value: s.text, TooLong: s.content == follow.LongString}
}
