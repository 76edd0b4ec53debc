package main

import (
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// These applications find their master through Sentinels. See ../sentinel_test.go for the protocol.

// sentinels returns the addresses of the Sentinels, which have the port of the given address.
func sentinels(address string) (addresses []string) {
	_, port, err := net.SplitHostPort(address)
	check(err)
	for host := range strings.FieldsSeq(os.Getenv("SENTINELS")) {
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	return addresses
}

func failoverClient(address string) *redis.Client {
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: sentinels(address),
		Password: os.Getenv("PASSWORD"), SentinelPassword: os.Getenv("SENTINEL_PASSWORD"),
		ReadTimeout: 2 * time.Second, DialerRetries: 1, MaxRetries: -1,
		// DialTimeout also limits the search for the master. If it ends first, go-redis keeps asking a silent Sentinel.
		DialTimeout: 10 * time.Second, Dialer: (&net.Dialer{Timeout: time.Second}).DialContext,
	})
}

func goRedisWrites(address string) (func(int), func(int)) {
	client := failoverClient(address)
	step := func(i int) {
		await("the write succeeds", func() bool { return client.Set(ctx, strconv.Itoa(i), i, 0).Err() == nil })
	}
	return step, func(steps int) { require(must(client.DBSize(ctx).Result()) == int64(steps), "a write is lost") }
}

// goRedisSubscriber publishes a message until a subscriber with its own client has received it.
func goRedisSubscriber(address string) (func(int), func(int)) {
	publisher, received := failoverClient(address), make(chan string)
	go func() {
		for client := failoverClient(address); ; {
			receiveUntilSilent(client, received)
		}
	}()
	step := func(i int) {
		await("the message arrives", func() bool {
			_, err := publisher.Pipelined(ctx, func(p redis.Pipeliner) error {
				p.Set(ctx, strconv.Itoa(i), i, 0)
				p.Publish(ctx, "news", i)
				return nil
			})
			for timeout := time.After(200 * time.Millisecond); ; {
				select {
				case message := <-received:
					if message == strconv.Itoa(i) {
						return err == nil
					}
				case <-timeout:
					return false
				}
			}
		})
	}
	return step, func(steps int) { require(must(publisher.DBSize(ctx).Result()) == int64(steps), "a write is lost") }
}

// receiveUntilSilent passes on messages until the server fails to answer a ping. PubSub.Channel also sends pings, but
// does not wait for their replies.
func receiveUntilSilent(client *redis.Client, received chan<- string) {
	subscription := client.Subscribe(ctx, "news")
	defer subscription.Close()
	for pinged := false; ; {
		reply, err := subscription.ReceiveTimeout(ctx, 2*time.Second)
		if err != nil && (pinged || subscription.Ping(ctx) != nil) {
			return
		}
		pinged = err != nil
		if message, ok := reply.(*redis.Message); ok {
			received <- message.Payload
		}
	}
}

func rueidisWrites(address string) (func(int), func(int)) {
	dialer := net.Dialer{Timeout: time.Second, KeepAlive: time.Second} // KeepAlive is also the interval of pings
	client := must(rueidis.NewClient(rueidis.ClientOption{
		InitAddress: sentinels(address), Password: os.Getenv("PASSWORD"), Dialer: dialer, ConnWriteTimeout: 4 * time.Second,
		Sentinel: rueidis.SentinelOption{
			MasterSet: "mymaster", Password: os.Getenv("SENTINEL_PASSWORD"), Dialer: dialer, TopologyRefreshInterval: 5 * time.Second,
		},
	}))
	step := func(i int) {
		await("the write succeeds", func() bool {
			return client.Do(ctx, client.B().Set().Key(strconv.Itoa(i)).Value("x").Build()).Error() == nil
		})
	}
	return step, func(steps int) {
		require(must(client.Do(ctx, client.B().Dbsize().Build()).AsInt64()) == int64(steps), "a write is lost")
	}
}
