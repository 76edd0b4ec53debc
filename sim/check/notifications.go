package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// WatchedPrefix is the prefix of the keys whose keyspace notifications are checked. Their events are derived from the
// committed operations, so each key has one history, whichever partitions have held it. A key with a TTL is written
// only once.
const WatchedPrefix = "watched-"

// noteKeyEvents records the events of an operation that has taken effect. For a script, the operation is the command
// that the script calls.
func (m *Messages) noteKeyEvents(op store.Op, result store.Result) {
	if op.Kind == store.Clear && (!op.OnlyDB || op.DB == 0) {
		m.noteFlush()
		return
	}
	key := string(op.Key)
	if !strings.HasPrefix(key, WatchedPrefix) {
		return
	}
	var events []string
	switch {
	case op.Kind == store.Put:
		events = []string{"set"}
	case op.Kind == store.PutExpiring:
		events = []string{"set", "expire", "expired"}
	case op.Kind == store.Append, op.Kind == store.Do && string(op.Args[0]) == "APPEND":
		events = []string{"append"}
	case op.Kind == store.Overwrite:
		events = []string{"setrange"}
	case op.Kind == store.Delete && result.Number == 1:
		events = []string{"del"}
	}
	m.keyEvents[key] = append(m.keyEvents[key], events...)
}

// noteEviction records that a key was evicted. It then does not expire.
func (m *Messages) noteEviction(key string) {
	if strings.HasPrefix(key, WatchedPrefix) {
		history := slices.DeleteFunc(m.keyEvents[key], func(event string) bool { return event == "expired" })
		m.keyEvents[key] = append(history, "evicted")
	}
}

// noteFlush records the keys that a flush may have removed before they expired. As in Redis, a flush has no event.
func (m *Messages) noteFlush() {
	for key := range m.keyEvents { // any order: the iterations are independent
		m.flushed[key] = true
	}
}

// A KeyWatcher is one subscription to the events of all watched keys, from its confirmation on.
type KeyWatcher struct {
	messages *Messages
	name     string
	// next holds the positions that the watcher may have reached in each key's history. There can be several, because
	// events are not unique and the first events may be older than the subscription. A key without an entry is at
	// position zero.
	next map[string][]int
}

// Watching returns a new watcher. Call it when the subscription is confirmed.
func (m *Messages) Watching(name string) *KeyWatcher {
	w := &KeyWatcher{m, name, map[string][]int{}}
	for key, history := range m.keyEvents { // any order: the iterations are independent
		for position := range len(history) + 1 {
			w.next[key] = append(w.next[key], position)
		}
	}
	return w
}

func (w *KeyWatcher) positions(key string) []int {
	if w.next[key] == nil {
		return []int{0}
	}
	return w.next[key]
}

// Received checks an event that the watcher got.
func (w *KeyWatcher) Received(key, event string) {
	history := w.messages.keyEvents[key]
	var next []int
	for _, position := range w.positions(key) {
		if position < len(history) && history[position] == event {
			next = append(next, position+1)
		}
	}
	if next == nil {
		w.messages.violate(KeyEventsInOrder, "%s received %q of %q, whose next events are %q", w.name, event, key, w.owed(key))
		return
	}
	w.next[key] = next
	if event == "expired" {
		w.messages.expired[key] = true
	}
}

func (w *KeyWatcher) owed(key string) []string {
	return w.messages.keyEvents[key][slices.Max(w.positions(key)):]
}

// Missing describes an event that the watcher has yet to receive, or returns nil.
func (w *KeyWatcher) Missing() error {
	var keys []string
	for key := range w.messages.keyEvents { // any order: the result is sorted
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for _, key := range keys {
		owed, mayNotHaveExpired := w.owed(key), w.messages.flushed[key] && !w.messages.expired[key]
		if len(owed) > 0 && !w.messages.Exemptions.Excuses(exempt.FlushedDeadline, owed[0] == "expired" && mayNotHaveExpired) {
			return fmt.Errorf("%s has not received %q of %q", w.name, owed, key)
		}
	}
	return nil
}
