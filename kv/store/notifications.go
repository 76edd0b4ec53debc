package store

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/raft/field"
)

// Keyspace notifications are messages that every replica derives from the log, so a subscriber can continue at a new
// leader. Their setting is therefore replicated state. It changes in all partitions at once, and a move of keys copies it
// from partition 0.
//
// A notification never waits for another partition: the marks of a move already order the events of each key.

// SetNotificationsOp returns the [SetNotifications] that replaces the setting.
func SetNotificationsOp(flags notify.Flags) Op {
	return Op{Kind: SetNotifications, Version: uint64(flags)}
}

// notifications is the inverse of [SetNotificationsOp].
func (o *Op) notifications() notify.Flags { return notify.Flags(o.Version) }

// notificationsResult returns the result of a [GetNotifications].
func notificationsResult(flags notify.Flags) Result { return Result{Code: OK, Version: uint64(flags)} }

// Notifications decodes the result of a [GetNotifications].
func (r *Result) Notifications() notify.Flags { return notify.Flags(r.Version) }

// Notifications returns the setting of keyspace notifications.
func (s *Store) Notifications() notify.Flags { return s.events.flags }

// withEvent returns a [Delete] or an [Import] that publishes the given event, because it does the work of another command.
func (o Op) withEvent(event string) Op {
	o.Type = event
	return o
}

// event is the inverse of [Op.withEvent].
func (o *Op) event() string { return o.Type }

// notify publishes an event of a key in the selected database.
func (k *keyspace) notify(event string, key []byte) {
	if k.events.flags != 0 {
		k.notifyIn(k.db, event, key)
	}
}

func (k *keyspace) notifyIn(db uint8, event string, key []byte) {
	l := &k.events
	l.replacing = false
	e := l.flags.Select(event)
	if k.dry || e == nil {
		return
	}
	if l.Messages == nil {
		l.Messages = make([]Event, 0, min(l.expected, 1024))
	}
	add := func(channel string, payload []byte) {
		l.Messages = field.Push(l.Messages, Event{Kind: Published, Name: channel, Payload: payload, Notification: true}, k.pacer)
	}
	if l.flags&notify.Keyspace != 0 {
		add(notify.KeyChannel(db, string(key)), e.Name)
	}
	if l.flags&notify.Keyevent != 0 {
		add(e.Channels[db], bytes.Clone(key))
	}
	k.commitNotifications()
}

// commitNotifications commits the latest notifications, unless their changes can still be undone.
func (k *keyspace) commitNotifications() {
	l := &k.events
	if !k.undoable {
		l.commit(k.stamp, k.level)
	}
}

// notifyGap announces a [notify.Gap] in a database. Partition 0 takes part in every round that causes one, so it announces
// the gap for all partitions.
func (k *keyspace) notifyGap(db uint8, cause notify.GapCause) {
	l, isFirst := &k.events, k.place.partition == 0
	if k.level < LimitsLevel || k.dry || !l.flags.HasKeyEvents() || (k.flushes.settling && !isFirst) {
		return
	}
	gap := notify.Gap{Cause: cause}
	if isFirst {
		gap.Stamp = k.stamp
	}
	l.Messages = field.Push(l.Messages, Event{Kind: Published, Name: notify.GapChannel(db), Payload: gap.Payload(), Notification: true}, k.pacer)
	k.commitNotifications()
}

// notifyGaps is notifyGap for all databases.
func (k *keyspace) notifyGaps(cause notify.GapCause) {
	for db := range uint8(Databases) {
		k.notifyGap(db, cause)
	}
}

// notifyCreated announces a key that was absent, unless its command has only just deleted it to replace its value.
func (k *keyspace) notifyCreated(key []byte) {
	if !k.events.replacing {
		k.notify("new", key)
	}
}

// notifyWrite announces a typed operation that has changed its key.
func (k *keyspace) notifyWrite(o *Op) {
	switch o.Kind {
	case Put:
		k.notify("set", o.Key)
	case PutExpiring:
		k.notify("set", o.Key)
		k.notify("expire", o.Key)
	case Delete:
		k.notify(cmp.Or(o.event(), "del"), o.Key)
	case Add:
		k.notify("incrby", o.Key)
	case Append:
		k.notify("append", o.Key)
	case Overwrite:
		k.notify("setrange", o.Key)
	}
}

// removeExpired removes a key whose deadline has passed, or whose last fields have expired.
func (k *keyspace) removeExpired(r *table.Record) {
	key := []byte(r.Key)
	if r.Expires == r.LastPresent() {
		k.notify("expired", key)
		k.events.expired++
	} else {
		k.notify("hexpired", key)
		k.notify("del", key)
	}
	k.remove(r)
}

// ExpiredKeys returns about how many keys have expired since the store was created or loaded.
func (s *Store) ExpiredKeys() uint64 { return s.events.expired }

// Notify implements [redis.Notifier].
func (k redisKeyspace) Notify(db uint8, event string, key []byte) {
	if k.events.flags != 0 {
		k.notifyIn(db, event, key)
	}
}

// setNotifications runs a [SetNotifications]. It cannot fail, so a dry run does nothing.
func (s *Store) setNotifications(flags notify.Flags) Result {
	switch removed := s.events.flags &^ flags; {
	case !flags.HasKeyEvents():
		s.notifyGaps(notify.TurnedOff)
	case removed.HasClass():
		s.notifyGaps(notify.Narrowed)
	}
	if !s.dry {
		s.events.flags = flags & notify.All
	}
	return Result{Code: OK}
}

// notificationSection returns the snapshot section with the setting, which is empty if that is zero.
func (s *Store) notificationSection() encodedSection {
	if s.events.flags == 0 {
		return nil
	}
	return binary.AppendUvarint([]byte{notificationsSection}, uint64(s.events.flags))
}

func (l *Loader) takeNotifications(r *stateReader) {
	switch flags := r.uvarint(uint64(notify.All)); {
	case !r.whole():
	case flags == 0 || l.section == notificationsSection:
		l.fail("its setting of keyspace notifications is empty or repeated")
	default:
		l.store.events.flags = notify.Flags(flags)
	}
}
