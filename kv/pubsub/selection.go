package pubsub

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/wire"
)

// One command can cause millions of keyspace notifications. The actor therefore asks the feeds only for the channels
// that its connections subscribe to, with a [wire.Selection]. The selection grows before a subscription is confirmed.
// Each growth makes the batches in flight useless, so the selection shrinks only occasionally, in case the subscription
// returns. A Go client extends the selection to all messages: see topics.go.

// allChannels replaces patterns that do not fit into a selection. A node with more than 32 different subscriptions to notifications
// therefore receives all events.
var allChannels = []byte("*")

// literally escapes a channel's name, so that as a pattern it matches only that name.
var literally = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// mayReceiveNotifications reports whether a subscription may match a channel of keyspace notifications.
func mayReceiveNotifications(k Kind, name string) bool {
	if k == Pattern {
		prefix := redis.MatchPrefix([]byte(name))
		return notify.IsChannel(prefix) || (prefix != name && notify.BeginsChannel(prefix))
	}
	return k == Channel && notify.IsChannel(name)
}

// withSubscription returns patterns that also cover a subscription, and whether they are new. It does not change the
// given list, which a message may share.
func withSubscription(patterns [][]byte, k Kind, name string) (_ [][]byte, grown bool) {
	if !mayReceiveNotifications(k, name) {
		return patterns, false
	}
	if k == Channel {
		name = literally.Replace(name)
	}
	if slices.ContainsFunc(patterns, func(p []byte) bool { return string(p) == name || bytes.Equal(p, allChannels) }) {
		return patterns, false
	}
	patterns = append(slices.Clip(patterns), []byte(name))
	if !(wire.Selection{Patterns: patterns}).Fits() {
		return [][]byte{allChannels}, true
	}
	return patterns, true
}

// widenSelection adds the subscriptions of a request to the selection, and reports whether they can be confirmed. They
// cannot be confirmed while a batch that was filtered by an earlier selection is pending. That batch may lack the later
// events of a key that has moved, while another partition has yet to deliver the key's earlier events.
func (a *Actor) widenSelection(ctx actors.Context, r *request) (ready bool) {
	if a.config.Exact {
		return a.widenTopics(r)
	}
	if !slices.ContainsFunc(r.names, func(name string) bool { return mayReceiveNotifications(r.kind, name) }) {
		return true
	}
	before := a.selection.Version
	for _, name := range r.names {
		if patterns, grown := withSubscription(a.selection.Patterns, r.kind, name); grown {
			a.selection = wire.Selection{Version: before + 1, Patterns: patterns}
		}
	}
	if a.selection.Version != before {
		for _, c := range a.messages {
			a.follow(ctx, c, true) // the leader keeps a burst only for followers that want notifications
		}
	}
	return !slices.ContainsFunc(a.pending, func(c *cursor) bool { return a.isOutdated(c.selection) })
}

// isOutdated reports whether a batch with that [wire.FeedBatch.Selection] may lack messages that are wanted now.
func (a *Actor) isOutdated(selection uint64) bool {
	if a.config.Exact {
		return selection != 0 && selection < a.selection.Required
	}
	return selection != 0 && selection != a.selection.Version
}

// narrowSelection removes what no connection subscribes to any more.
func (a *Actor) narrowSelection() {
	if a.now < a.narrowAt || len(a.selection.Patterns) == 0 {
		return
	}
	a.narrowAt, a.selection.Patterns = a.now+linger, nil
	for _, k := range []Kind{Channel, Pattern} {
		for _, sub := range a.subscriptions[k].list {
			a.selection.Patterns, _ = withSubscription(a.selection.Patterns, k, sub.name)
		}
	}
	for _, c := range a.waiting {
		if r := c.requests[0]; r.selection != 0 {
			for _, name := range r.names {
				a.selection.Patterns, _ = withSubscription(a.selection.Patterns, r.kind, name)
			}
		}
	}
}

// loseNotifications ends the connections that may have missed a notification of a partition.
func (a *Actor) loseNotifications(partition int) {
	var conns []*Conn
	for _, k := range []Kind{Channel, Pattern} {
		for _, sub := range a.subscriptions[k].list {
			if mayReceiveNotifications(k, sub.name) {
				conns = append(conns, sub.conns.list...)
			}
		}
	}
	a.lose(conns, fmt.Errorf("%w: partition %d no longer has the next keyspace notifications", ErrLost, partition))
}
