package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
)

func TestSessionReadsItsWrites(t *testing.T) {
	c, ctx := connect(), context.Background()
	s := c.Session(client.SessionConfig{})
	for i := range int64(20) {
		key := fmt.Sprint("list", i%5)
		if want, got := must(s.RPush(ctx, key, "x")), must(s.LRange(ctx, key, 0, -1)); int64(len(got)) != want {
			t.Fatalf("%s has %d elements after the session pushed number %d", key, len(got), want)
		}
	}
	long := bytes.Repeat([]byte("0123456789"), 500_000) // its reply travels in pieces
	must(s.Upload(ctx, "long", bytes.NewReader(long)))
	if got, _, err := s.GetString(ctx, "long"); err != nil || got != string(long) {
		t.Errorf("a long value came back with %d bytes and the error %v", len(got), err)
	}
	must(0, s.Close())
	if n, err := s.DBSize(ctx); n != 6 || err != nil {
		t.Errorf("DBSize returned %d, %v", n, err)
	}
}

func TestSessionSeesOtherClients(t *testing.T) {
	writer, reader, ctx := connect().Session(client.SessionConfig{}), another(), context.Background()
	defer reader.Close()
	for name, start := range map[string]func(key string) *client.Session{
		"token": func(string) *client.Session { return reader.Session(client.SessionConfig{After: writer.Token()}) },
		"MaxStaleness": func(string) *client.Session {
			time.Sleep(time.Millisecond)
			return reader.Session(client.SessionConfig{MaxStaleness: time.Millisecond})
		},
		"Sync": func(key string) *client.Session {
			s := reader.Session(client.SessionConfig{})
			must(0, s.Sync(ctx, key))
			return s
		},
	} {
		for i := range 20 {
			key := fmt.Sprint("counter", i%10)
			want := strconv.FormatInt(must(writer.Increment(ctx, key, 1)), 10)
			if got, _, err := start(key).GetString(ctx, key); got != want || err != nil {
				t.Fatalf("%s: read %q, %v; want %q", name, got, err, want)
			}
		}
	}
	if _, err := reader.Session(client.SessionConfig{After: "garbage"}).Exists(ctx, "k"); !errors.Is(err, client.ErrToken) {
		t.Errorf("a malformed token gave %v", err)
	}
}

func TestSessionReadsWithoutAMajority(t *testing.T) {
	if testing.Short() {
		t.Skip("short: waits for timeouts")
	}
	cluster, ctx := startCluster(3), context.Background()
	defer cluster.stop()
	c := must(client.New(ctx, client.Config{Addresses: cluster.addresses, Timeout: 30 * time.Second}))
	defer c.Close()
	s := c.Session(client.SessionConfig{})
	for i := range 20 {
		must(s.Set(ctx, strconv.Itoa(i), "v"))
	}
	readAll := func() {
		for i := range 20 {
			if got, _, err := s.GetString(ctx, strconv.Itoa(i)); got != "v" || err != nil {
				t.Fatalf("key %d is %q, %v", i, got, err)
			}
		}
	}
	readAll()
	time.Sleep(time.Second) // heartbeats carry the closed stamps to the followers
	for _, id := range []int{1, 2} {
		stopped := make(chan error, 1)
		go func() { stopped <- cluster.StopNode(id) }()
		for len(stopped) == 0 {
			readAll()
			time.Sleep(10 * time.Millisecond)
		}
		must(0, <-stopped)
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := c.Set(short, "0", "w"); err == nil {
		t.Error("a write succeeded without a majority")
	}
	readAll()
}
