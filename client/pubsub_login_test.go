package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
)

func expectPayload(t *testing.T, sub *client.Subscription, want string) {
	t.Helper()
	if m, err := sub.Receive(soon(t)); m.Payload != want || err != nil {
		t.Fatalf("received %+v, %v; want %q", m, err, want)
	}
}

func expectEnd(t *testing.T, sub *client.Subscription, want error) {
	t.Helper()
	if m, err := sub.Receive(soon(t)); !errors.Is(err, want) {
		t.Fatalf("received %+v, %v; want the error %v", m, err, want)
	}
}

// takeLog returns and clears ACL LOG.
func (s *securedCluster) takeLog() (log string) {
	for _, e := range must(s.redis.ACLLog(soon(s.t), 10).Result()) {
		log += fmt.Sprintln(e.Count, e.Reason, e.Context, e.Object, e.Username)
	}
	must(0, s.redis.ACLLogReset(soon(s.t)).Err())
	return log
}

func TestSubscriptionsHaveThePermissionsOfRedisPort(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("").connect(), soon(t)
	port := goredis.NewClient(&goredis.Options{
		Addr: s.RedisAddrs()[0], Username: "app", Password: password, Protocol: 2, DisableIdentity: true,
	})
	defer port.Close()
	for _, rules := range []string{
		"+@all ~*", "+@all -@pubsub &*", "+@slow &*", "+@fast &*", "+@pubsub -psubscribe allchannels", "+@pubsub &a* &b", `+@pubsub &?b &a\*`,
		"+subscribe &a* (+psubscribe &b) (+ssubscribe &[ab])", "+subscribe|ab &*",
	} {
		s.allow(rules)
		for _, method := range []string{"Subscribe", "PSubscribe", "SSubscribe"} {
			for _, name := range []string{"", "ab", "b", "a*", "*"} {
				theirs := port.Subscribe(ctx)
				call(theirs, method, ctx, name)
				_, want := theirs.Receive(ctx)
				theirs.Close()
				wantLog := s.takeLog()

				ours := must(c.Subscribe(ctx))
				got, _ := call(ours, method, ctx, name)[0].Interface().(error)
				ours.Close()
				isDenied := errors.Is(got, client.ErrPermission) && errors.Is(got, client.ErrInvalid)
				if log := s.takeLog(); (got == nil) != (want == nil) || isDenied != (want != nil) || log != wantLog {
					t.Errorf("%s %q with %s: %v, logged as %q; the Redis port: %v, logged as %q", method, name, rules, got, log, want, wantLog)
				}
			}
		}
	}
}

func TestDenialSparesOtherSubscriptions(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@pubsub &kept* &lost").connect(), soon(t)
	kept, twin := must(c.Subscribe(ctx, "kept")), must(c.Subscribe(ctx, "kept"))
	expectDenied(t, "Subscribe", kept.Subscribe(ctx, "kept too", "private"), client.ErrInvalid)
	for _, rules := range []string{"+@pubsub &kept*", "+subscribe &kept* &lost"} {
		pattern, shard := must(c.PSubscribe(ctx, "lost")), must(c.SSubscribe(ctx, "lost"))
		s.allow(rules)
		must(s.operator.SPublish(ctx, "lost", "secret"))
		s.allow("+@pubsub &kept* &lost")
		for _, channel := range []string{"lost", "private", "kept too", "kept"} {
			must(s.operator.Publish(ctx, channel, channel))
		}
		expectEnd(t, pattern, client.ErrPermission)
		expectEnd(t, shard, client.ErrPermission)
		expectPayload(t, kept, "kept")
		expectPayload(t, twin, "kept")
	}
	for must(c.Publish(ctx, "kept", "counted")) != 2 { // a slow subscriber is not counted
		expectPayload(t, kept, "counted")
	}
}

func TestSubscriptionEndsWithItsUser(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@pubsub &*").connect(), soon(t)
	sub := must(c.Subscribe(ctx, "news"))
	must(0, s.redis.ACLDelUser(ctx, "app").Err())
	must(s.operator.Publish(ctx, "news", "secret"))
	// The node may close the connection before its feed has answered.
	if m, err := sub.Receive(ctx); !errors.Is(err, client.ErrPermission) && !errors.Is(err, client.ErrLogin) {
		t.Errorf("received %+v, %v", m, err)
	}
}

func TestSubscriptionEndsWhenLoginIsRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@pubsub &*").connect(), soon(t)
	sub := must(c.Subscribe(ctx, "news"))
	s.allow("off +@pubsub &*")
	stopped := time.Now()
	must(0, s.StopNode(1))
	must(0, s.StartNode(ctx, 1))
	if time.Since(stopped) > 3*time.Second {
		t.Skip("the restart was so slow that the subscription may have timed out")
	}
	expectEnd(t, sub, client.ErrLogin)
	_, err := c.Subscribe(ctx, "news")
	if !errors.Is(err, client.ErrLogin) {
		t.Fatal(err)
	}
	s.allow("+@pubsub &*")
	for errors.Is(err, client.ErrLogin) {
		must(s.operator.Publish(ctx, "other", "passes time"))
		sub, err = c.Subscribe(ctx, "news")
	}
	must(0, err)
	must(s.operator.Publish(ctx, "news", "back"))
	expectPayload(t, sub, "back")
}

func TestUserWatchesKeys(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+psubscribe &__keyspace@0__:shop:*").connect(), soon(t)
	must(0, s.redis.ConfigSet(ctx, "notify-keyspace-events", "KA").Err())
	for _, pattern := range []string{"*", "shop*", "shop?1", "[s]hop:*", "bank:1"} {
		if _, err := c.WatchKeys(ctx, pattern); !errors.Is(err, client.ErrPermission) {
			t.Errorf("watching %s: %v", pattern, err)
		}
	}
	for _, pattern := range []string{"shop:*", "shop:1", "shop:?", "shop:[0-9]*", `shop:\1`} {
		w := must(c.WatchKeys(ctx, pattern))
		must(0, s.redis.MSet(ctx, "bank:1", "x", "shop:1", "x").Err())
		if e, err := w.Receive(ctx); e.Key != "shop:1" {
			t.Errorf("watching %s: received %+v, %v", pattern, e, err)
		}
		must(0, s.operator.FlushDB(ctx))
		if e, err := w.Receive(ctx); !errors.Is(err, client.ErrMessagesLost) {
			t.Errorf("watching %s: after a flush, received %+v, %v", pattern, e, err)
		}
	}
	w := must(c.WatchKeys(ctx, "shop:1"))
	s.allow("+psubscribe &__keyspace@*__:shop:2*")
	if e, err := w.Receive(ctx); !errors.Is(err, client.ErrPermission) {
		t.Errorf("without the permission, received %+v, %v", e, err)
	}
	must(c.WatchKeys(ctx, "shop:23*"))
}

func TestRunningClientTakesNewPassword(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	s := startSecured(t, server.LocalConfig{})
	prepared, late, ctx := s.allow("").connect(), s.connect(), soon(t)
	must(0, s.redis.ACLSetUser(ctx, "app", ">rotated").Err())
	must(0, prepared.SetPassword("rotated"))
	must(0, s.redis.ACLSetUser(ctx, "app", "<"+password).Err())
	if prepared.SetPassword(strings.Repeat("p", 1<<20)) == nil || s.operator.SetPassword("rotated") == nil {
		t.Error("SetPassword has accepted a password that is too long, or a client without a user")
	}
	must(0, s.StopNode(1))
	must(0, s.StartNode(ctx, 1))
	if err := prepared.Ping(ctx); err != nil {
		t.Errorf("with the new password: %v", err)
	}
	err := late.Ping(ctx)
	if !errors.Is(err, client.ErrLogin) {
		t.Fatalf("with the old password: %v", err)
	}
	must(0, late.SetPassword("rotated"))
	for errors.Is(err, client.ErrLogin) && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
		err = late.Ping(ctx)
	}
	if err != nil {
		t.Errorf("after the password was corrected: %v", err)
	}
}

func TestPingNeedsNoPermissionInAnyDatabase(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	s.config.Database = 3
	if err := s.allow("").connect().Ping(soon(t)); err != nil {
		t.Error(err)
	}
}

func TestUserPublishesInOrderAndCountsSubscribers(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@all ~* &*").connect(), soon(t)
	channels := strings.Fields("a b c d e f g h")
	sub := must(c.SSubscribe(ctx, channels...))
	must(0, sub.Subscribe(ctx, "news"))
	counted := s.redis.Subscribe(ctx, "news")
	defer counted.Close()
	must(counted.Receive(ctx))
	count := client.NewScript(`return 10 * redis.call('PUBLISH', 'news', 'script') + redis.call('PUBSUB', 'NUMSUB', 'news')[2]`)
	for _, channel := range channels {
		must(c.SPublish(ctx, channel, channel))
		if reply := must(c.Eval(ctx, count, []string{channel})); must(reply.Int()) != 11 {
			t.Errorf("the script has counted %v", reply)
		}
	}
	for _, channel := range channels {
		expectPayload(t, sub, channel)
		expectPayload(t, sub, "script")
	}
}
