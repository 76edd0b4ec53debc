package resp_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// subscribeAt subscribes as an application would, with a library that reconnects by itself.
func subscribeAt(t *testing.T, c *simtest.Cluster, address, channel string) *redis.PubSub {
	rdb := redis.NewClient(&redis.Options{
		Addr: address, Dialer: c.Dial, MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	t.Cleanup(func() { rdb.Close() })
	sub := rdb.Subscribe(t.Context(), channel)
	must(sub.Receive(t.Context()))(t)
	return sub
}

func TestSimulatedSubscriberRecoversFromAnOutage(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		sub := subscribeAt(t, c, c.Addresses()[0], "c")
		received := make(chan string, 1)
		go func() {
			for t.Context().Err() == nil { // errors are ignored, as in PubSub.Channel
				if m, err := sub.ReceiveMessage(context.Background()); err == nil {
					received <- m.Payload
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		}()
		defer sub.Close()
		for _, node := range []int{2, 3} {
			c.Strike(plan.Strike{Kind: plan.Pause, Target: plan.Target{Node: node}, For: 14 * time.Second})
		}
		time.Sleep(25 * time.Second)
		must(dialAt(t, c, c.Addresses()[1]).Publish(t.Context(), "c", "after").Result())(t)
		select {
		case <-received:
		case <-time.After(10 * time.Second):
			t.Error("the subscriber has received nothing after the outage")
		}
	})
}

func TestSimulatedReplicaPortReadsWhatAMessageAnnounces(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		ctx, writer := t.Context(), dialAt(t, c, c.Addresses()[0])
		for _, address := range c.ReplicaAddresses()[1:] {
			sub, reader := subscribeAt(t, c, address, "c"), dialAt(t, c, address)
			for i, key := range []string{"a", "b", "a", "b"} { // keys of two partitions
				value, written := fmt.Sprint(address, i), make(chan error)
				go func() {
					_, err := writer.Pipelined(ctx, func(p redis.Pipeliner) error {
						p.Set(ctx, key, value, 0)
						return p.Publish(ctx, "c", key).Err()
					})
					written <- err
				}()
				must(sub.ReceiveMessage(ctx))(t)
				if got, err := reader.Get(ctx, key).Result(); got != value {
					t.Errorf("after the message, %s returned %q, %v; want %q", address, got, err, value)
				}
				must(0, <-written)(t)
			}
			sub.Close()
		}
	})
}

// A new leader's timestamps are a second ahead, so its writes have higher timestamps than the messages that follow them.
func TestSimulatedReplicaPortReadsWritesOfOtherNodesAfterAMessage(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		ctx, address := t.Context(), c.ReplicaAddresses()[0]
		writer, publisher := dialAt(t, c, c.Addresses()[1]), dialAt(t, c, c.Addresses()[2])
		sub, reader := subscribeAt(t, c, address, "c"), dialAt(t, c, address)
		defer sub.Close()
		for i := range 24 {
			if i%4 == 0 {
				c.Strike(plan.Strike{Kind: plan.Transfer, Target: c.Leader("a")})
				time.Sleep(100 * time.Millisecond)
			}
			must(writer.Set(ctx, "a", i, 0).Result())(t) // in partition 1
			must(publisher.Publish(ctx, "c", "changed").Result())(t)
			must(sub.ReceiveMessage(ctx))(t)
			if got, err := reader.Get(ctx, "a").Result(); got != strconv.Itoa(i) {
				t.Errorf("after the message, the replica port returned %q, %v; want %d", got, err, i)
			}
		}
	})
}

// The keys a and b lie in partitions 1 and 0. The subscriber's node misses messages of both while it is paused.
func TestSimulatedMessagesOfAConnectionKeepTheirOrder(t *testing.T) {
	const (
		messages = 12
		script   = "redis.call('del', KEYS[1], ARGV[2]) return redis.call('publish', 'c', ARGV[1])"
	)
	for _, inRounds := range []bool{false, true} {
		simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
			ctx, publisher := t.Context(), dialAt(t, c, c.Addresses()[0])
			if inRounds { // from now on the router sends the script for b to the coordinator
				must(publisher.Eval(ctx, script, []string{"b"}, "unheard", "a").Result())(t)
			}
			sub := subscribeAt(t, c, c.Addresses()[2], "c")
			defer sub.Close()
			for i := range messages {
				if i == 3 {
					c.Strike(plan.Strike{Kind: plan.Pause, Target: plan.Target{Node: 3}, For: 4 * time.Second})
				}
				key := []string{"a", "b"}[i%2]
				must(publisher.Eval(ctx, script, []string{key}, i, key).Result())(t)
			}
			for i := range messages {
				if m := must(sub.ReceiveMessage(ctx))(t); m.Payload != strconv.Itoa(i) {
					t.Fatalf("received message %s in the place of %d", m.Payload, i)
				}
			}
		})
	}
}
