package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestWatcherEndsWhenKeysChangeWithoutEvents(t *testing.T) {
	const setting = "notify-keyspace-events"
	type command = []any
	lost := client.ErrMessagesLost
	cases := []struct {
		commands []command
		want     error // nil if the watcher must continue
	}{
		{[]command{{"FLUSHDB"}}, lost},
		{[]command{{"FLUSHALL"}}, lost},
		{[]command{{"SELECT", 1}, {"FLUSHALL"}}, lost},
		{[]command{{"SWAPDB", 0, 1}}, lost},
		{[]command{{"SWAPDB", 1, 0}}, lost},
		{[]command{{"MULTI"}, {"FLUSHDB"}, {"EXEC"}}, lost},
		{[]command{{"EVAL", "return redis.call('FLUSHDB')", 0}}, lost},
		{[]command{{"CONFIG", "SET", setting, "K$"}, {"CONFIG", "SET", setting, "KEA"}}, lost},
		{[]command{{"CONFIG", "SET", setting, ""}, {"CONFIG", "SET", setting, "KEA"}}, client.ErrNotificationsOff},
		{[]command{{"SELECT", 1}, {"FLUSHDB"}, {"SWAPDB", 1, 2}, {"SWAPDB", 0, 0}}, nil},
		{[]command{{"CONFIG", "SET", setting, "KAn"}}, nil},
		{[]command{{"PUBLISH", notify.GapChannel(0), "forged"}}, nil},
	}
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 3}, func(t *testing.T, c *simtest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		db := c.Client()
		rdb := redis.NewClient(&redis.Options{Addr: c.StandaloneAddresses()[0], Dialer: c.Dial})
		defer rdb.Close()
		conn := rdb.Conn()
		defer conn.Close()
		run := func(commands ...command) {
			for _, words := range commands {
				if err := conn.Do(ctx, words...).Err(); err != nil {
					t.Fatalf("%v: %v", words, err)
				}
			}
		}
		goSubscriber, err := db.PSubscribe(ctx, "*")
		if err != nil {
			t.Fatal(err)
		}
		redisSubscriber := rdb.PSubscribe(ctx, "*")
		defer redisSubscriber.Close()
		if _, err := redisSubscriber.Receive(ctx); err != nil {
			t.Fatal(err)
		}
		for _, test := range cases {
			run(command{"CONFIG", "SET", setting, "KEA"}, command{"FLUSHALL"}) // neither ends a watcher that starts later
			w, err := db.WatchKeys(ctx, "config:*")
			if err != nil {
				t.Fatal(err)
			}
			run(command{"SET", "config:before", 1})
			if e, err := w.Receive(ctx); e.Key != "config:before" {
				t.Fatalf("before %v: received %+v, %v", test.commands, e, err)
			}
			run(test.commands...)
			time.Sleep(time.Second)
			run(command{"SELECT", 0}, command{"SET", "config:after", 1})
			if e, err := w.Receive(ctx); !errors.Is(err, test.want) || (err == nil && e.Key != "config:after") {
				t.Errorf("after %v: received %+v, %v; want the error %v", test.commands, e, err, test.want)
			}
			w.Close()
			time.Sleep(time.Second)
		}

		// As in Redis, other subscribers receive nothing for a flush.
		run(command{"PUBLISH", "last", ""})
		for channel := ""; channel != "last"; {
			m, err := goSubscriber.Receive(ctx)
			if channel = m.Channel; err != nil || notify.IsGapChannel(channel) {
				t.Fatalf("a Go subscriber has received %+v, %v", m, err)
			}
		}
		for channel := ""; channel != "last"; {
			m, err := redisSubscriber.ReceiveMessage(ctx)
			if err != nil || notify.IsGapChannel(m.Channel) {
				t.Fatalf("a Redis subscriber has received %+v, %v", m, err)
			}
			channel = m.Channel
		}
	})
}

// A mirror keeps a copy of all keys, as the documentation of [client.Client.WatchKeys] advises.
type mirror struct {
	db *client.Client

	mu   sync.Mutex
	copy map[string]string
}

func (m *mirror) publish(keys map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.copy = maps.Clone(keys)
}

func (m *mirror) equals(want map[string]string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Equal(m.copy, want)
}

func readAll(ctx context.Context, db *client.Client) (map[string]string, error) {
	all := map[string]string{}
	for e, err := range db.Scan(ctx, client.Range{Values: true}) {
		if err != nil {
			return nil, err
		}
		all[e.Key] = string(e.Value)
	}
	return all, nil
}

// follow loads the keys, and applies their changes until an error occurs.
func (m *mirror) follow(ctx context.Context) error {
	w, err := m.db.WatchKeys(ctx, "*")
	if err != nil {
		return err
	}
	defer w.Close()
	keys, err := readAll(ctx, m.db)
	if err != nil {
		return err
	}
	for {
		m.publish(keys)
		e, err := w.Receive(ctx)
		if err != nil {
			return err
		}
		switch value, found, err := m.db.GetString(ctx, e.Key); {
		case err != nil:
			return err
		case found:
			keys[e.Key] = value
		default:
			delete(keys, e.Key)
		}
	}
}

func TestMirrorConvergesThroughFlushesAndFaults(t *testing.T) {
	for _, scenario := range []string{"leader-crash", "changing-partitions"} {
		t.Run(scenario, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: scenario, Seeds: 4}, testMirror)
		})
	}
}

func testMirror(t *testing.T, c *simtest.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	db := c.Client()
	runEverywhere(t, db, store.SetNotificationsOp(notify.Keyspace|notify.Usual))

	for round := range 8 {
		following, stop := context.WithCancel(ctx)
		m, stopped := &mirror{db: c.Client()}, make(chan struct{})
		go func() {
			defer close(stopped)
			for m.follow(following); following.Err() == nil; m.follow(following) {
				time.Sleep(100 * time.Millisecond)
			}
		}()
		for i := range 12 {
			if i == 8 {
				runEverywhere(t, db, []store.Op{{Kind: store.Clear}, {Kind: store.Swap, OtherDB: 1}}[round%2])
			}
			if err := db.Put(ctx, fmt.Sprint(round, ":", i), []byte("v")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		want, err := readAll(ctx, db)
		if err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(time.Minute); !m.equals(want) && time.Now().Before(deadline); {
			time.Sleep(100 * time.Millisecond)
		}
		stop()
		<-stopped
		if !m.equals(want) {
			t.Fatalf("round %d: the mirror has %v, want %v", round, m.copy, want)
		}
	}
}

func TestEarlierFlushEndsNoWatcher(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "lossy-network", Seeds: 3}, func(t *testing.T, c *simtest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
		defer cancel()
		db := c.Client()
		runEverywhere(t, db, store.SetNotificationsOp(notify.Keyspace|notify.Usual))
		for round := range 40 { // each watcher stays open, so the next flush is on its way to the client when the next watcher starts
			runEverywhere(t, db, store.Op{Kind: store.Clear})
			w, err := db.WatchKeys(ctx, "*")
			if err != nil {
				t.Fatal(err)
			}
			if err := db.Put(ctx, "key", nil); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Receive(ctx); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
	})
}

func runEverywhere(t *testing.T, db *client.Client, op store.Op) {
	done := make(chan error, 1)
	call := &client.Call{Ops: []store.Op{op}, Partition: router.Everywhere, Timeout: time.Minute}
	call.Done = func(call *client.Call) { done <- call.Err }
	db.Submit([]*client.Call{call})
	if err := <-done; err != nil {
		t.Fatalf("%v: %v", op.Kind, err)
	}
}
