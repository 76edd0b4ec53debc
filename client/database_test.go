package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestDatabase(t *testing.T) {
	zero, ctx := connect(), soon(t)
	config := client.Config{Addresses: shared.cluster.addresses, Timeout: time.Minute, Database: 3}
	three := must(client.New(ctx, config))
	defer three.Close()
	expect := func(c *client.Client, want string, keys int64) {
		t.Helper()
		got, _, err := c.GetString(ctx, "k")
		if size := must(c.DBSize(ctx)); got != want || size != keys || err != nil {
			t.Errorf("%q among %d keys, want %q among %d: %v", got, size, want, keys, err)
		}
	}

	put := []store.Op{{Kind: store.Put, Key: []byte("k"), Value: []byte("old")}}
	must(three.Do(ctx, put...))
	must(zero.Do(ctx, put...))
	must(0, three.Watch(ctx, func(tx *client.Batch) error {
		tx.Set("k", "three")
		_, err := zero.Set(ctx, "k", "zero") // would abort every attempt if WATCH ignored the database
		return err
	}, "k"))
	expect(zero, "zero", 1)
	expect(three, "three", 1)
	session := three.Session(client.SessionConfig{})
	must(0, session.Sync(ctx))
	expect(session.Client, "three", 1)

	must(zero.RPush(ctx, "a", "zero"))
	must(zero.RPush(ctx, "b", "moved"))
	must(zero.Command(ctx, "MOVE", "b", 3))
	if key, element, err := three.BLPop(ctx, "a", "b"); key != "b" || element != "moved" {
		t.Errorf("popped %q from %q: %v", element, key, err)
	}

	must(three.Command(ctx, "FLUSHDB"))
	expect(three, "", 0)
	expect(zero, "zero", 2)

	config.Database = 16
	if _, err := client.New(ctx, config); err == nil || !strings.Contains(err.Error(), "from 0 to 15") {
		t.Errorf("database 16: %v", err)
	}
}
