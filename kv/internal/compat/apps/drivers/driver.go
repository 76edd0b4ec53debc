// Command drivers runs the main paths of Go applications. See ../apps_test.go for its protocol.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

var ctx = context.Background()

// An app connects to a server. It returns one function that runs a step, and one that verifies the effects of all steps
// at the end.
type app func(address string) (step func(i int), verify func(steps int))

var apps = map[string]app{
	"asynq": asynqJobs, "redsync": locks, "rueidis": cachedReads, "go-redis-groups": consumerGroup,
	"sentinel-go-redis": goRedisWrites, "sentinel-go-redis-subscriber": goRedisSubscriber, "sentinel-rueidis": rueidisWrites,
}

func main() {
	step, verify := apps[os.Args[1]]("127.0.0.1:" + os.Args[2])
	closed := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(closed)
	}()
	for i := 0; ; i++ {
		select {
		case <-closed:
			verify(i)
			return
		case <-time.After(10 * time.Millisecond):
			step(i)
			fmt.Println("step")
		}
	}
}

func asynqJobs(address string) (func(int), func(int)) {
	server := asynq.RedisClientOpt{Addr: address}
	var done sync.Map
	check(asynq.NewServer(server, asynq.Config{LogLevel: asynq.WarnLevel}).Start(asynq.HandlerFunc(
		func(_ context.Context, t *asynq.Task) error {
			done.Store(string(t.Payload()), true)
			return nil
		})))
	client := asynq.NewClient(server)
	step := func(i int) {
		delay := time.Duration(i%2) * time.Second
		must(client.Enqueue(asynq.NewTask("job", []byte(strconv.Itoa(i))), asynq.ProcessIn(delay), asynq.Unique(time.Hour)))
	}
	return step, func(steps int) {
		awaitAll(&done, steps)
		await("the queue's statistics count every job", func() bool {
			return must(asynq.NewInspector(server).GetQueueInfo("default")).ProcessedTotal == steps
		})
	}
}

func locks(address string) (func(int), func(int)) {
	client := redis.NewClient(&redis.Options{Addr: address})
	pool := redsync.New(goredis.NewPool(client))
	step := func(int) {
		// By default redsync gives a server 5% of the lock's TTL to answer, which is less than a failover takes.
		mutex := pool.NewMutex("lock", redsync.WithTimeoutFactor(0.5))
		check(mutex.Lock())
		require(pool.NewMutex("lock").TryLock() != nil, "the lock has two holders")
		must(client.Incr(ctx, "count").Result())
		require(must(mutex.Extend()) && must(mutex.Unlock()), "the lock was lost")
	}
	return step, func(steps int) { require(must(client.Get(ctx, "count").Int()) == steps, "the counter is wrong") }
}

func cachedReads(address string) (func(int), func(int)) {
	reader := must(rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}}))
	writer := redis.NewClient(&redis.Options{Addr: address})
	hits := 0
	read := func() rueidis.RedisResult { return reader.DoCache(ctx, reader.B().Get().Key("key").Cache(), time.Hour) }
	step := func(i int) {
		check(writer.Set(ctx, "key", i, 0).Err())
		await("the cache returns the new value", func() bool { return must(read().AsInt64()) == int64(i) })
		if read().IsCacheHit() {
			hits++
		}
	}
	return step, func(steps int) { require(hits > steps/2, "the cache is not used") }
}

func consumerGroup(address string) (func(int), func(int)) {
	client := redis.NewClient(&redis.Options{Addr: address})
	check(client.XGroupCreateMkStream(ctx, "jobs", "group", "$").Err())
	var done sync.Map
	finish := func(m redis.XMessage) {
		_, again := done.LoadOrStore(m.Values["job"], true)
		require(!again && must(client.XAck(ctx, "jobs", "group", m.ID).Result()) == 1, "a job was delivered twice")
	}
	var read sync.Map
	go func() { // this consumer abandons every fifth job
		for n := 0; ; n++ {
			args := &redis.XReadGroupArgs{Group: "group", Consumer: "first", Streams: []string{"jobs", ">"}, Count: 1}
			m := must(client.XReadGroup(ctx, args).Result())[0].Messages[0]
			if n%5 != 0 {
				finish(m)
			}
			read.Store(m.Values["job"], true)
		}
	}()
	step := func(i int) { check(client.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", Values: []any{"job", i}}).Err()) }
	return step, func(steps int) {
		awaitAll(&read, steps)
		args := &redis.XAutoClaimArgs{Stream: "jobs", Group: "group", Consumer: "second", Start: "0", Count: int64(steps)}
		claimed, _, err := client.XAutoClaim(ctx, args).Result()
		check(err)
		for _, m := range claimed {
			finish(m)
		}
		awaitAll(&done, steps)
		group := must(client.XInfoGroups(ctx, "jobs").Result())[0]
		require(group.Pending == 0 && group.Lag == 0 && group.EntriesRead == int64(steps), fmt.Sprintf("the group is %+v", group))
	}
}

func awaitAll(jobs *sync.Map, n int) {
	for i := range n {
		await(fmt.Sprintf("job %d is done", i), func() bool {
			_, found := jobs.Load(strconv.Itoa(i))
			return found
		})
	}
}

func await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		require(time.Since(began) < time.Minute, "timed out waiting until "+what)
	}
}

func require(ok bool, problem string) {
	if !ok {
		log.Panic(problem)
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
