package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/notify"
)

// taken returns the events of the last command in one line.
func (c *client) taken() string {
	var words []string
	if events := c.store.TakeEvents(); events != nil {
		for _, e := range append(events.Messages, events.Changes...) {
			words = append(words, fmt.Sprint([]string{"", "publish ", "spublish ", "changed ", "flushed"}[e.Kind], e.Name, string(e.Payload)))
		}
	}
	return strings.Join(words, ", ")
}

func newPublisher(t *testing.T) *client {
	c := newClient(t)
	c.raise(ApplicationLevel)
	return c
}

func TestEvents(t *testing.T) {
	begin, mismatch := Op{Kind: Begin}, Op{Kind: Require, Key: []byte("absent"), Version: 1}
	for _, test := range []struct {
		name string
		ops  []Op
		want string
	}{
		{"messages", []Op{redisOp("PUBLISH a 1"), redisOp("SPUBLISH b 2")}, "publish a1, spublish b2"},
		{"typed writes", []Op{op(Put, "a", ""), op(Append, "b", "x"), op(Delete, "k", "")}, "changed a, changed b, changed k"},
		{"Redis writes", []Op{redisOp("RPUSH l x"), redisOp("RPUSH l y"), redisOp("RENAME k m")}, "changed l, changed m, changed k"},
		{"no effect", []Op{op(Delete, "absent", ""), op(Put, "k", "").when(IfAbsent, ""), redisOp("LPUSH k x")}, ""},
		{"another database", []Op{{Kind: Put, Key: []byte("a"), DB: 3}}, "changed a"},
		{"flush", []Op{{Kind: Clear}}, "flushed"},
		{"swap in a transaction", []Op{begin, {Kind: Swap, OtherDB: 1}}, "flushed"},
		{"transaction", []Op{begin, op(Put, "a", ""), redisOp("PUBLISH a 1"), redisOp("LPUSH k x")}, "publish a1, changed a"},
		{"aborted transaction", []Op{begin, op(Put, "a", ""), redisOp("PUBLISH a 1"), {Kind: Clear}, mismatch}, ""},
		{"long channel", []Op{redisOp("PUBLISH " + strings.Repeat("c", MaxKeyBytes+1) + " 1")}, ""},
	} {
		c := newPublisher(t)
		c.do(op(Put, "k", "v"))
		if got := c.taken(); got != "" {
			t.Fatalf("a store that records no changes reported %s", got)
		}
		c.store.RecordChanges(true)
		c.do(test.ops...)
		if got := c.taken(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestPartsPublishSeparatelyAndOnce(t *testing.T) {
	c := newPublisher(t)
	command := Command{Session: Session{1, 1, 1, 0}, Parts: []uint8{1, 3, 1}, Ops: []Op{
		redisOp("PUBLISH a 1"), {Kind: Begin}, redisOp("PUBLISH a 2"), {Kind: Require, Version: 1}, redisOp("PUBLISH a 3"),
	}}
	reply := c.apply(command)
	messages := c.store.TakeEvents().Messages
	counted := c.decode(WithReceivers(reply.AppendTo(nil), messages, []uint64{7, 12})).Results
	if len(messages) != 2 || string(counted[0].Value) != ":7\r\n" || string(counted[4].Value) != ":12\r\n" {
		t.Errorf("got messages %v and results %v", messages, counted)
	}
	c.apply(command)
	if c.taken() != "" {
		t.Error("a repeated command published again")
	}
}

func TestExpiryIsAChangeEvenIfTheEntryIsAborted(t *testing.T) {
	c := newPublisher(t)
	c.do(Op{Kind: PutExpiring, Key: []byte("k"), TTL: 1, DB: 2})
	c.store.RecordChanges(true)
	c.stamp += 5 * millisecond
	c.do(Op{Kind: Begin}, op(Put, "a", ""), Op{Kind: Require, Version: 1})
	if got := c.taken(); got != "changed k" {
		t.Errorf("got %q", got)
	}
}

func TestSnapshotKeepsLastPublished(t *testing.T) {
	c := newPublisher(t)
	c.do(redisOp("PUBLISH a 1"))
	want := c.stamp
	c.do(op(Put, "k", "v"))
	if got := loaded(t, c.store, all(c.store.Snapshot(), 7)).LastPublished(); got != want {
		t.Errorf("the loaded store last published at %d, want %d", got, want)
	}
}

func TestSnapshotKeepsLastOrdered(t *testing.T) {
	for _, level := range []uint64{FidelityLevel - 1, FidelityLevel} {
		c := newPublisher(t)
		c.store.level, c.store.events.flags = level, notify.All
		c.do(redisOp("PUBLISH a 1"))
		want := c.stamp
		c.do(op(Put, "k", "v"))
		if level < FidelityLevel {
			want = c.stamp
		}
		if got := loaded(t, c.store, all(c.store.Snapshot(), 7)).LastOrdered(); got != want {
			t.Errorf("level %d: the last ordered message is at %d, want %d", level, got, want)
		}
	}
}
