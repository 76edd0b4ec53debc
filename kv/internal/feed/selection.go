package feed

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// An exactSelection holds the topics of a follower that wants no other messages: see [wire.Selection.Base]. Each new
// entry is matched once, and noted for the followers that select a part of it. The other followers get no batch, and
// neither a publisher nor the feed's memory waits for them.
type exactSelection struct {
	topics                  map[*topic]int // the follower's position in [topic.followers]
	base, required, version uint64
	changedAt               wire.Cursor         // the end of the feed when the version last changed
	denied                  map[wire.Topic]bool // see users.go
	deniedBytes             int

	// due lists the unacknowledged entries from matchedFrom on that have selected events. Each entry was matched with
	// version matchedWith or a later version. Earlier entries have to be searched.
	due         []dueEntry
	dueBytes    int
	matchedFrom wire.Cursor
	matchedWith uint64

	eager    bool  // see [wire.Follow.Eager]
	servedAt int64 // [buffer.events] at the last batch
	noted    int64 // the number of the last event that was noted, counted like [buffer.events]
}

type dueEntry struct {
	stamp                  raft.Stamp
	bytes                  int // the size of the selected events, without notifications
	ordered, notifications bool
}

func (s *exactSelection) has(t *topic) bool {
	_, found := s.topics[t]
	return found
}

// selects decides whether a follower gets an event. [feed.match] uses the same index for all followers at once.
func (f *feed) selects(r *follower, e *store.Event) bool {
	if r.exact == nil {
		matches := func(pattern []byte) bool { return redis.Match(pattern, e.Name) }
		if !e.Notification {
			return true
		}
		return !notify.IsGapChannel(e.Name) && (r.selection.Version == 0 || slices.ContainsFunc(r.selection.Patterns, matches))
	}
	if e.Kind == store.OrderEnd {
		return movesKeys(e)
	}
	selected := false
	f.index.eachMatch(e, r.exact, func(*topic) { selected = true })
	return selected
}

// movesKeys reports whether an event marks a change of the layout, which concerns every follower.
func movesKeys(e *store.Event) bool {
	return e.Kind == store.OrderEnd && e.Order != nil && e.Order.Layout.Number != 0
}

// updateSelection applies the selection in a request, which may be late or repeated.
func (f *feed) updateSelection(r *follower, q wire.Follow) {
	if q.Selection.Version >= r.selection.Version {
		r.selection = wire.Selection{Version: q.Selection.Version, Patterns: q.Selection.Patterns}
	}
	s := r.exact
	if s == nil || q.Cursor.Before(r.cursor) {
		return
	}
	s.eager = q.Eager || (s.eager && q.Cursor == r.cursor)
	s.acknowledge(q.Cursor)
	f.changeTopics(r, q.Selection)
	if s.matchedWith < s.required || !q.Cursor.Before(f.end()) {
		s.matchFrom(f.end())
	}
}

// changeTopics applies the changes that continue a follower's exact selection.
func (f *feed) changeTopics(r *follower, q wire.Selection) {
	s := r.exact
	if q.Base < s.base {
		return
	}
	if q.Base > s.base && s.version < q.Required {
		f.index.removeAll(r)
		s.version, s.matchedWith = q.Base, 0
	}
	s.base, s.required = q.Base, max(s.required, q.Required)
	for i, change := range q.Changes {
		if q.After+uint64(i) != s.version {
			continue
		}
		switch isDenied := s.denied[change.Topic]; {
		case isDenied && change.Removed:
			r.forgetDenial(change.Topic)
		case isDenied:
		case change.Removed:
			f.index.remove(r, change.Topic)
		case r.account.permits(change.Topic):
			f.index.add(r, change.Topic)
		default:
			r.deny(change.Topic)
		}
		s.version++
		s.changedAt = f.end()
	}
}

// matchFrom forgets which entries are due. Its argument is the end of the feed.
func (s *exactSelection) matchFrom(end wire.Cursor) {
	s.due, s.dueBytes = nil, 0
	s.matchedFrom, s.matchedWith = end, s.version
}

// acknowledge forgets the entries before a follower's cursor.
func (s *exactSelection) acknowledge(cursor wire.Cursor) {
	for len(s.due) > 0 && s.due[0].stamp < cursor.Stamp {
		s.dueBytes -= s.due[0].bytes
		s.due = s.due[1:]
	}
	if !cursor.Before(s.changedAt) {
		s.matchedWith = s.version
	}
}

// match notes a new entry for the followers whose exact selections include a part of it. It returns the followers that
// get a message.
func (f *feed) match(stamp raft.Stamp, events []store.Event) (audience []*follower) {
	if len(f.followers) == 0 {
		return nil
	}
	moved := false
	for i := range events {
		e := &events[i]
		if e.Kind == store.OrderEnd {
			moved = moved || movesKeys(e)
			continue
		}
		number := f.events - int64(len(events)-1-i)
		f.index.eachMatch(e, nil, func(t *topic) {
			for _, r := range t.followers {
				if r.feed != f || stamp < r.cursor.Stamp || r.exact.noted == number {
					continue
				}
				r.exact.noted = number
				if r.exact.lastDue(stamp) == nil {
					audience = append(audience, r)
				}
				r.exact.note(stamp, e)
			}
		})
	}
	if moved {
		for _, r := range f.followers {
			if r.exact != nil && stamp >= r.cursor.Stamp {
				r.exact.note(stamp, &store.Event{Kind: store.OrderEnd})
			}
		}
	}
	return audience
}

// lastDue returns the newest due entry if it has that stamp, or nil.
func (s *exactSelection) lastDue(stamp raft.Stamp) *dueEntry {
	if last := len(s.due) - 1; last >= 0 && s.due[last].stamp == stamp {
		return &s.due[last]
	}
	return nil
}

// note records a selected event of the newest entry.
func (s *exactSelection) note(stamp raft.Stamp, e *store.Event) {
	if s.lastDue(stamp) == nil {
		s.due = append(s.due, dueEntry{stamp: stamp})
	}
	due := s.lastDue(stamp)
	if e.Notification {
		due.notifications = true
		return
	}
	due.ordered = true
	due.bytes += eventBytes(e)
	s.dueBytes += eventBytes(e)
}

// needs reports whether a follower may have yet to receive an event up to a stamp.
func (r *follower) needs(stamp raft.Stamp) bool {
	s := r.exact
	if s == nil || r.cursor.Stamp < s.matchedFrom.Stamp {
		return r.cursor.Stamp <= stamp
	}
	return len(s.due) > 0 && s.due[0].stamp <= stamp
}

// isBehind reports whether a follower may have yet to receive any event before the end of its feed.
func (r *follower) isBehind(end wire.Cursor) bool { return end.Stamp > 0 && r.needs(end.Stamp-1) }

// wantsBatch reports whether a follower should get a batch that it has not asked to get at once. After maxOmitted events
// of other topics, it gets a batch that only advances its cursor, so that the next leader still has that position.
func (f *feed) wantsBatch(r *follower, end wire.Cursor, maxOmitted int64) bool {
	s := r.exact
	switch {
	case s == nil:
		return r.cursor.Before(end)
	case s.version < s.required:
		return false
	case s.eager || f.events-s.servedAt > maxOmitted:
		return r.cursor.Before(end)
	}
	return r.isBehind(end)
}
