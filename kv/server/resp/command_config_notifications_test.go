package resp_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestTheSettingOfNotificationsBelongsToTheCluster(t *testing.T) {
	servertest.SkipIfShort(t, "restarts a real cluster")
	c := startLocal(t, 3, 4)
	dialEndpoint(t, c.StandaloneAddrs()[0]).expect(
		"CONFIG SET notify-keyspace-events Kq", "Invalid event class",
		"CONFIG SET notify-keyspace-events Km", "not supported",
		"CONFIG SET notify-keyspace-events KA hz fast", "integer",
		"CONFIG GET notify-keyspace-events", `$""`,
		"CONFIG SET notify-keyspace-events Exhg", "OK")
	for id := 1; id <= 3; id++ {
		must(0, c.StopNode(id))(t)
	}
	for id := 1; id <= 3; id++ {
		must(0, c.StartNode(t.Context(), id))(t)
	}
	must(0, c.Ready(t.Context()))(t)
	subscriber, writer := dialEndpoint(t, c.ReplicaAddrs()[1]), dialEndpoint(t, c.RedisAddrs()[2])
	subscriber.expect("PSUBSCRIBE __key*", "psubscribe")
	writer.expect("SELECT 2", "OK", "CONFIG GET notify-keyspace-events", "ghxE")
	key := strings.Repeat("k", store.MaxKeyBytes)
	for _, step := range []struct{ command, events string }{
		{"SET %s v PX 50", "expire expired"},
		{"HSET %s f v g v", "hset"},
		{"HPEXPIRE %s 50 FIELDS 1 f", "hexpire hexpired"},
		{"HPEXPIRE %s 50 FIELDS 1 g", "hexpire hexpired del"},
	} {
		writer.do(strings.Fields(fmt.Sprintf(step.command, key))...)
		for event := range strings.FieldsSeq(step.events) {
			if m := subscriber.next(); m.items[2].text != "__keyevent@2__:"+event || m.items[3].text != key {
				t.Fatalf("%s: got %.100v, want %s", step.command, m, event)
			}
		}
	}
}

func TestSimulatedWatchKeys(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), c.Client()
		rdb := redis.NewClient(&redis.Options{Addr: c.StandaloneAddresses()[0], Dialer: c.Dial})
		defer rdb.Close()
		if _, err := db.WatchKeys(ctx, "*"); !errors.Is(err, client.ErrNotificationsOff) {
			t.Errorf("while notifications are off: %v", err)
		}
		must(rdb.ConfigSet(ctx, "notify-keyspace-events", "K$x").Result())(t)
		w := must(db.WatchKeys(ctx, "session:*"))(t)
		defer w.Close()
		key := "session:" + strings.Repeat("k", store.MaxKeyBytes-len("session:"))
		must(rdb.Set(ctx, "other", 1, 0).Result())(t)
		must(rdb.Set(ctx, key, 1, time.Minute).Result())(t)
		began := time.Now()
		for _, event := range []string{"set", "expired"} {
			if got := must(w.Receive(ctx))(t); got != (client.KeyEvent{Key: key, Event: event}) {
				t.Errorf("got %.20v, want %s", got, event)
			}
		}
		if took := time.Since(began); took > time.Minute+time.Second {
			t.Errorf("the expiry was announced after %v", took)
		}
		must(rdb.ConfigSet(ctx, "notify-keyspace-events", "").Result())(t)
		if _, err := w.Receive(ctx); !errors.Is(err, client.ErrNotificationsOff) {
			t.Errorf("after notifications were turned off: %v", err)
		}
	})
}
