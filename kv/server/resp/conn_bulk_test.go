package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestCommandsWithVeryManyKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("short: sends very long pipelines")
	}
	const n = manyArguments + 1000
	for _, c := range []struct {
		protocol int
		format   string
	}{{2, "key%d"}, {3, "key%d"}, {2, "{tag}%d"}} {
		_, address := start(t, Config{})
		db, ctx := goRedis(t, address, c.protocol), t.Context()
		keys, want := make([]string, n), make([]any, n)
		fill := db.Pipeline()
		for i := range keys {
			keys[i] = fmt.Sprintf(c.format, i)
			switch i % 4 {
			case 0:
				want[i] = fmt.Sprint("$5\r\n", i) // a value that looks like RESP
				fill.Set(ctx, keys[i], want[i], 0)
			case 1:
				want[i] = ""
				fill.Set(ctx, keys[i], "", 0)
			case 2:
				fill.SAdd(ctx, keys[i], "member")
			}
		}
		// The reads and the deletion are in the same pipeline as the writes, so they must run in this order.
		values, present := fill.MGet(ctx, keys...), fill.Exists(ctx, append(keys, keys[0])...)
		deleted, left := fill.Unlink(ctx, append(keys, keys[0])...), fill.Exists(ctx, keys[0])
		if _, err := fill.Exec(ctx); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(values.Val(), want) || present.Val() != n/4*3+1 || deleted.Val() != n/4*3 || left.Val() != 0 {
			t.Errorf("%v: %d values, %d present, %d deleted, %d left", c, len(values.Val()), present.Val(), deleted.Val(), left.Val())
		}
	}
}

func TestVeryManyKeysBeforeAnUpgrade(t *testing.T) {
	_, address := start(t, Config{Store: newFakeAt(store.TypesLevel)})
	if got := servertest.Exchange(t, address, "DEL"+manyKeys(store.MaxOps+1)+"\r\n"); !strings.Contains(got, "the limit is 4096 until") {
		t.Errorf("%q", got)
	}
}

func TestLongTransactionWithManyWatchedKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("short: watches 20,000 keys")
	}
	const n = 20_000
	_, address := start(t, Config{})
	db, ctx := goRedis(t, address, 2).WithTimeout(time.Minute), t.Context()
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint("{t}", i)
	}
	for _, disturbed := range []bool{true, false} {
		err := db.Watch(ctx, func(tx *redis.Tx) error {
			if disturbed {
				db.Set(ctx, keys[n-1], 0, 0)
			}
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
				for range n {
					p.Incr(ctx, "{t}count")
				}
				return nil
			})
			return err
		}, keys...)
		if count, _ := db.Get(ctx, "{t}count").Int(); (err == redis.TxFailedErr) != disturbed || (count == n) == disturbed {
			t.Errorf("disturbed %v: %v, count %d", disturbed, err, count)
		}
	}
}
