package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/store"
)

// ErrNotificationsOff means that the cluster does not publish the keyspace notifications that [Client.WatchKeys] needs.
var ErrNotificationsOff = errors.New("keyspace notifications are off: run 'CONFIG SET notify-keyspace-events KA' with a Redis client")

// A KeyEvent is a change of a key.
type KeyEvent struct {
	Key string
	// Event is the name that Redis has for the change, such as "set", "del" or "expired".
	Event string
}

// A KeyWatcher receives each later event of its keys once, and the events of one key in order. If that becomes
// impossible, it ends with [ErrMessagesLost]. From feature level 19 on, it also ends with that error when its database is flushed
// or swapped, or when a class of events is turned off. It is safe for concurrent use.
type KeyWatcher struct {
	subscription *Subscription
	prefix       string // the prefix of the notification channels, before the key
}

// notificationsCheckInterval is how often a watcher verifies that notifications are still on.
const notificationsCheckInterval = 5 * time.Second

// WatchKeys returns a watcher of the keys in the client's database that match a glob pattern, such as "session:*". The
// context limits only the start. The caller must close the watcher. To keep a copy of some strings, use [Client.Mirror] instead.
//
// The cluster's setting notify-keyspace-events must have the letter K and the wanted classes of events. Otherwise the
// error matches [ErrNotificationsOff]. If they are turned off later, the watcher ends with that error within seconds.
func (c *Client) WatchKeys(ctx context.Context, pattern string) (*KeyWatcher, error) {
	traced, t := c.startTrace(ctx, "WATCHKEYS")
	stamp, err := traced.checkNotifications(ctx)
	if err != nil {
		return nil, t.end(err)
	}
	s, err := traced.PSubscribe(ctx, notify.KeyChannel(c.database, pattern))
	if err != nil {
		return nil, t.end(err)
	}
	s.inbox.gapsAfter = stamp
	followsGaps := c.mayFollowGaps()
	if followsGaps {
		if err := s.Subscribe(ctx, notify.GapChannel(c.database)); err != nil {
			s.Close()
			return nil, t.end(err)
		}
	}
	go c.superviseWatcher(s, followsGaps)
	return &KeyWatcher{s, notify.KeyChannel(c.database, "")}, t.end(nil)
}

// mayFollowGaps reports whether all nodes permit a subscription to a [notify.GapChannel]. Earlier releases deny it to users.
func (c *Client) mayFollowGaps() bool { return !c.isUser || c.Map().Level >= store.LimitsLevel }

// checkNotifications returns the stamp at which partition 0 had notifications turned on.
func (c *Client) checkNotifications(ctx context.Context) (stamp uint64, err error) {
	call := &Call{Ops: []store.Op{{Kind: store.GetNotifications}}, Linearizable: true}
	results, err := c.run(ctx, call)
	if err != nil {
		return 0, err
	}
	if !results[0].Notifications().HasKeyEvents() {
		return 0, gapError(notify.TurnedOff)
	}
	return call.Stamp, nil
}

// gapError returns the error with which a gap in the events ends a watcher.
func gapError(cause notify.GapCause) error {
	switch cause {
	case notify.Flushed:
		return fmt.Errorf("%w: the database was flushed", ErrMessagesLost)
	case notify.Swapped:
		return fmt.Errorf("%w: the database was swapped with another", ErrMessagesLost)
	case notify.Narrowed:
		return fmt.Errorf("%w: a class of events was removed from notify-keyspace-events", ErrMessagesLost)
	case notify.TurnedOff:
		return &Error{Code: Invalid, Op: "WatchKeys", Err: ErrNotificationsOff}
	}
	return ErrMessagesLost
}

// superviseWatcher ends a subscription when notifications are turned off, which clusters below [store.LimitsLevel] do not
// announce. It also ends one that has missed the gaps since an upgrade. The subscription notices other failures itself.
func (c *Client) superviseWatcher(s *Subscription, followsGaps bool) {
	for {
		select {
		case <-s.inbox.ended:
			return
		case <-time.After(notificationsCheckInterval):
		}
		switch _, err := c.checkNotifications(c.open); {
		case errors.Is(err, ErrNotificationsOff):
			s.inbox.Lost(err)
		case !followsGaps && c.mayFollowGaps():
			s.inbox.Lost(fmt.Errorf("%w: the cluster was upgraded", ErrMessagesLost))
		}
	}
}

// Receive waits for the next event. It returns errors as [Subscription.Receive] does.
func (w *KeyWatcher) Receive(ctx context.Context) (KeyEvent, error) {
	m, err := w.subscription.Receive(ctx)
	return KeyEvent{Key: strings.TrimPrefix(m.Channel, w.prefix), Event: m.Payload}, err
}

// Close ends the watcher. It may be called more than once.
func (w *KeyWatcher) Close() error { return w.subscription.Close() }
