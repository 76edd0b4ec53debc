package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
)

func TestSubscriptionKinds(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	db := connect()
	sub := must(db.PSubscribe(ctx, "news.*"))
	defer sub.Close()
	must(0, sub.Subscribe(ctx, "news.local", "weather"))
	must(0, sub.SSubscribe(ctx, "news.local"))
	must(0, sub.Unsubscribe(ctx, "weather"))
	expect := func(want ...client.Message) {
		t.Helper()
		for _, w := range want {
			if got, err := sub.Receive(ctx); got != w || err != nil {
				t.Fatalf("got %+v, %v; want %+v", got, err, w)
			}
		}
	}

	must(db.Publish(ctx, "weather", "unheard"))
	must(db.Publish(ctx, "news.local", "1"))
	expect(client.Message{Channel: "news.local", Payload: "1"}, client.Message{Channel: "news.local", Payload: "1", Pattern: "news.*"})
	must(db.SPublish(ctx, "news.local", "2"))
	expect(client.Message{Channel: "news.local", Payload: "2", Shard: true})

	sub.Close()
	if _, err := sub.Receive(ctx); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Receive after Close returned %v", err)
	}
}

func TestSlowSubscriptionEndsWithoutAGap(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	connect()
	db := another()
	defer db.Close()
	// Each message matches all patterns, which fills the subscription with little traffic.
	sub := must(db.Subscribe(ctx))
	for i := range 40 {
		must(0, sub.PSubscribe(ctx, "slow"+strings.Repeat("*", i)))
	}
	must(db.Publish(ctx, "slow", strings.Repeat("x", 1<<20)))
	for sub.Unsubscribe(ctx, "none") == nil { // until the message has arrived
		time.Sleep(time.Millisecond)
	}
	received := 0
	_, err := sub.Receive(ctx)
	for ; err == nil; received++ {
		_, err = sub.Receive(ctx)
	}
	if received != 32 || !errors.Is(err, client.ErrMessagesLost) {
		t.Errorf("got %d messages and then %v", received, err)
	}
}

func TestClosingTheClientEndsSubscriptions(t *testing.T) {
	connect()
	db := another()
	sub := must(db.Subscribe(t.Context(), "idle"))
	go db.Close()
	if _, err := sub.Receive(t.Context()); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Receive returned %v", err)
	}
	if _, err := db.Subscribe(t.Context(), "idle"); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Subscribe returned %v", err)
	}
}
