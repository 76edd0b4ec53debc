package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/raft/field"
)

// An eventLog collects the events of the current command.
type eventLog struct {
	Events
	committed     int    // how many of Messages can no longer be undone
	recording     bool   // whether Changes are recorded
	lastPublished uint64 // the stamp of the newest command with a message; this field is replicated
	lastOrdered   uint64 // see [Store.LastOrdered]; this field is replicated

	flags     notify.Flags // which keyspace notifications are published; this field is replicated
	expected  int          // the number of messages of the last entry, as a guess for the next
	replacing bool         // the running Redis command has deleted a key, and has not announced that
	expired   uint64       // see [Store.ExpiredKeys]
}

// RecordChanges turns the recording of [Events.Changes] on or off. It must not be called while a job is suspended.
func (s *Store) RecordChanges(on bool) { s.events.recording = on }

// TakeEvents returns the events of the last command that was applied and transfers their ownership to the caller. It
// returns nil if there are none.
func (s *Store) TakeEvents() *Events {
	if s.events.Messages == nil && s.events.Changes == nil {
		return nil
	}
	taken := s.events.Events
	s.events.reset()
	return &taken
}

// HasMessages reports whether an encoded command has a PUBLISH or an SPUBLISH, and does not belong to a round.
func (s *Store) HasMessages(command []byte) bool {
	c := &s.inspected
	defer c.release()
	if c.decode(command) != nil || c.Validate() != nil || c.isOfRound() {
		return false
	}
	for i := range c.Ops {
		if c.Ops[i].Publishes() {
			return true
		}
	}
	return false
}

// LastPublished returns the stamp of the newest command that has published a message, or zero. A subscriber that has
// seen this command misses nothing when its replica starts from a snapshot.
func (s *Store) LastPublished() uint64 { return s.events.lastPublished }

// LastOrdered is like [Store.LastPublished], but from [FidelityLevel] on it ignores keyspace notifications.
func (s *Store) LastOrdered() uint64 { return s.events.lastOrdered }

func (l *eventLog) reset() {
	l.expected = cmp.Or(len(l.Messages), l.expected)
	l.Events, l.committed = Events{}, 0
}

// A publisher implements [redis.Publisher].
type publisher struct{ *Store }

func (s publisher) Publish(shard bool, channel, payload []byte) {
	s.mustWrite()
	e := Event{Kind: Published, Name: string(channel), Payload: bytes.Clone(payload)}
	if shard {
		e.Kind = ShardPublished
	}
	op := len(s.results)
	if s.command.isOfRound() {
		e.countFor = inRound
	} else if op < len(s.command.Ops) && s.command.Ops[op].Kind == Do { // and not a script
		e.countFor = op + 1
	}
	s.events.Messages = field.Push(s.events.Messages, e, s.pacer)
}

// uncommitted returns how many messages can still be undone.
func (l *eventLog) uncommitted() int { return len(l.Messages) - l.committed }

// undo keeps only the first n of the uncommitted messages.
func (l *eventLog) undo(n int) {
	l.Messages = slices.Delete(l.Messages, l.committed+n, len(l.Messages))
}

func (l *eventLog) commit(stamp, level uint64) {
	if l.uncommitted() > 0 {
		if level < FidelityLevel || slices.ContainsFunc(l.Messages[l.committed:], Event.IsOrdered) {
			l.lastOrdered = stamp
		}
		l.committed, l.lastPublished = len(l.Messages), stamp
	}
}

// noteChange records a change, unless that can still be undone: then it is recorded when it is committed.
func (k *keyspace) noteChange(kind EventKind, key string, writer uint64) {
	l := &k.events
	if !l.recording || k.undoable {
		return
	}
	if n := len(l.Changes); n > 0 && l.Changes[n-1].Kind == kind && l.Changes[n-1].Name == key && l.Changes[n-1].Writer() == writer {
		return
	}
	e := Event{Kind: kind, Name: key}
	if writer != 0 {
		e.Payload = binary.LittleEndian.AppendUint64(nil, writer)
	}
	l.Changes = field.Push(l.Changes, e, k.pacer)
}

// noteChanged records what a change that is being committed has affected.
func (k *keyspace) noteChanged(c *change) {
	if c.table != nil {
		k.noteChange(Flushed, "", 0)
		k.listReplacement(c.db)
	} else if !isUnconfirmedTable(c.db) {
		k.noteChange(KeyChanged, c.was.Key, c.writer)
		k.listChange(c.db, &c.was)
	}
}

// publishedSections returns the snapshot section with [Store.LastPublished], unless that is zero.
func (s *Store) publishedSections() []section {
	if s.events.lastPublished == 0 {
		return nil
	}
	return []section{new(encodedSection(binary.LittleEndian.AppendUint64([]byte{publishedSection}, s.events.lastPublished)))}
}

func (l *Loader) takePublished(r *stateReader) {
	switch stamp := r.fixed64(); {
	case !r.whole():
	case stamp == 0 || stamp > l.store.stamp || l.section == publishedSection:
		l.fail("the last message has the timestamp %d, and the state has %d", stamp, l.store.stamp)
	default:
		l.store.events.lastPublished, l.store.events.lastOrdered = stamp, stamp
	}
}

// orderedSection returns the snapshot section with [Store.LastOrdered], which is empty if that equals [Store.LastPublished].
func (s *Store) orderedSection() encodedSection {
	if s.events.lastOrdered == s.events.lastPublished {
		return nil
	}
	return binary.LittleEndian.AppendUint64([]byte{orderedSection}, s.events.lastOrdered)
}

func (l *Loader) takeOrdered(r *stateReader) {
	switch stamp, events := r.fixed64(), &l.store.events; {
	case !r.whole():
	case l.store.level < FidelityLevel || stamp >= events.lastPublished || l.section == orderedSection:
		l.fail("the last ordered message has the timestamp %d, and the last message has %d", stamp, events.lastPublished)
	default:
		events.lastOrdered = stamp
	}
}
