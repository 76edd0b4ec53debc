package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestSessionStartsAfterOwnWrites(t *testing.T) {
	skipIfShort(t)
	for _, scenario := range []string{"sessions", "changing-partitions"} {
		t.Run(scenario, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: scenario, Scaled: true}, readOwnWrites)
		})
	}
}

func readOwnWrites(t *testing.T, c *simtest.Cluster) {
	var workers sync.WaitGroup
	for _, way := range strings.Fields("put session batch transaction script pop lock upload partitions submit") {
		db, other := c.Client(), c.Client() // each way has its own client, so that no other write covers for it
		workers.Go(func() {
			checked := 0
			for i := range 12 {
				time.Sleep(time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				missed, err := missesWrite(ctx, db, other, way, i)
				cancel()
				switch {
				case missed, errors.Is(err, client.ErrToken):
					t.Errorf("a new session has missed write %d by %s (error %v)", i, way, err)
				case err == nil:
					checked++
				default:
					t.Logf("write %d by %s is not checked: %v", i, way, err)
				}
			}
			if checked == 0 {
				t.Errorf("no write by %s was checked", way)
			}
		})
	}
	workers.Wait()
}

// missesWrite creates a key and reads it in a new session. The round selects how that session uses tokens.
func missesWrite(ctx context.Context, db, other *client.Client, way string, round int) (bool, error) {
	key, config := fmt.Sprint(way, round), client.SessionConfig{AfterOwnWrites: true}
	if round%3 == 1 {
		earlier := other.Session(client.SessionConfig{})
		if err := earlier.Put(ctx, "earlier", nil); err != nil {
			return false, err
		}
		config.After = earlier.Token()
	}
	if err := createKey(ctx, db, other, way, key, round); err != nil {
		return false, err
	}
	s := db.Session(config)
	if round%3 == 2 {
		s = other.Session(client.SessionConfig{After: s.Token()})
	}
	found, err := s.Exists(ctx, key)
	return err == nil && !found, err
}

// createKey writes a key through db in one of several ways.
func createKey(ctx context.Context, db, other *client.Client, way, key string, round int) (err error) {
	queue := func(b *client.Batch) error {
		b.Set("{"+key+"}first", "v")
		b.Set(key, "v")
		return nil
	}
	switch way {
	case "put":
		err = db.Put(ctx, key, nil)
	case "session":
		err = db.Session(client.SessionConfig{}).Put(ctx, key, nil)
	case "batch":
		b := db.NewBatch()
		queue(b)
		err = b.Exec(ctx)
	case "transaction":
		err = db.Transaction(ctx, queue)
	case "script":
		_, err = db.Eval(ctx, client.NewScript(`return redis.call('SET', ARGV[1], 'v')`), nil, key)
	case "pop":
		time.AfterFunc(50*time.Millisecond, func() { other.RPush(ctx, "source", "v") })
		_, err = db.BLMove(ctx, "source", key, client.Left, client.Right)
	case "lock":
		_, err = db.TryLock(ctx, key, client.TTL(1000*time.Hour))
	case "upload":
		size := 1 + 2000*round // the load limits of some seeds admit only short uploads
		_, err = db.Upload(ctx, key, strings.NewReader(strings.Repeat("v", size)))
	case "partitions":
		err = db.MSet(ctx, map[string]string{"a": "v", "b": "v", key: "v"})
	case "submit":
		done := make(chan error, 1)
		db.Submit([]*client.Call{{Ops: []store.Op{{Kind: store.Put, Key: []byte(key)}}, Done: func(call *client.Call) { done <- call.Err }}})
		err = <-done
	}
	return err
}
