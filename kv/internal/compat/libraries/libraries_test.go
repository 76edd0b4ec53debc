package libraries_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

const (
	program  = "../../../../bin/understudy"
	tag      = "{app}" // the hash tag of all keys, so that they have one leader
	rounds   = 20      // how often each task succeeds before the kill, and again after it
	lifetime = 5 * time.Second
	patience = 30 * time.Second
	// clockSlack is how far the wall clocks of the old and the new leader may differ.
	clockSlack = 50 * time.Millisecond
)

// A driver runs one task with one library. Each task has its own key, and each call has a unique id.
//
//	string       INCR, GET                     returns the value
//	hash         HINCRBY, HGETALL              the value of the field
//	list         RPUSH, LRANGE                 the number of elements
//	set          SADD id, SMEMBERS             the number of members
//	zset         ZINCRBY, ZRANGE WITHSCORES    the score
//	transaction  MULTI, INCRBY 1000, DECRBY 999, EXEC    the last reply
//	pop          BLPOP without a timeout       the element; the test pushes 1, 2, 3 and so on
//	expiry       SET key+id with a TTL, PTTL   the milliseconds
//
// The result of every task except expiry therefore grows by one with each call.
type driver func(task, key, id string) (int, error)

var tasks = []string{"string", "hash", "list", "set", "zset", "transaction", "pop", "expiry"}

// A library connects with the settings that docs/use/redis.md recommends.
type library func(t *testing.T, address string, cluster bool) driver

func TestLibraries(t *testing.T) {
	for name, connect := range map[string]library{
		"redis-cli":  redisCLI,
		"go-redis":   goRedis,
		"rueidis":    rueidisClient,
		"ioredis":    nodeLibrary("ioredis"),
		"node-redis": nodeLibrary("node-redis"),
	} {
		t.Run(name+"/single", func(t *testing.T) { killLeaderUnder(t, connect, false) })
		t.Run(name+"/cluster", func(t *testing.T) { killLeaderUnder(t, connect, true) })
	}
}

// killLeaderUnder runs all tasks concurrently and kills the leader. Each task has its own client, which is given a
// follower's address. A cluster client connects to the leader, and so loses its connection. Any other client must not
// see an error.
func killLeaderUnder(t *testing.T, connect library, cluster bool) {
	nodes := startNodes(t)
	leader, follower := roles(t, nodes)
	control := redis.NewClient(&redis.Options{Addr: follower.Address, MaxRetries: -1, ReadTimeout: patience})
	t.Cleanup(func() { control.Close() })

	var running sync.WaitGroup
	t.Cleanup(running.Wait) // after the clients are closed, which ends their calls
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var workers []*worker
	for _, task := range tasks {
		w := &worker{task: task, do: connect(t, follower.Address, cluster), mayFail: cluster}
		workers = append(workers, w)
		running.Go(func() { w.run(ctx, t) })
	}
	running.Go(func() { produce(ctx, t, control) })

	awaitRounds(t, workers)
	if now, _ := roles(t, nodes); now != leader {
		t.Fatalf("the leader moved from %s to %s before it was killed", leader.Address, now.Address)
	}
	check(t, leader.Process.Kill())
	awaitRounds(t, workers)
	stop()
	await(t, "all keys with a lifetime are gone", func() bool {
		keys, err := control.Keys(t.Context(), tag+"expiry*").Result()
		return err == nil && len(keys) == 0
	})
}

// A worker repeats one task and checks its results.
type worker struct {
	task      string
	do        driver
	mayFail   bool
	succeeded atomic.Int64
}

func (w *worker) run(ctx context.Context, t *testing.T) {
	last := 0
	var failures []error // failures since the last success; each may have taken effect
	for id := 0; ; id++ {
		began := time.Now()
		got, err := w.do(w.task, tag+w.task, strconv.Itoa(id))
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			if failures = append(failures, err); len(failures) == 1 {
				t.Logf("%s after %d: %v", w.task, last, err)
			}
			if !w.mayFail {
				t.Fail()
			}
			time.Sleep(500 * time.Millisecond)
			continue
		}
		least, most := last+1, last+1+len(failures)
		if w.task == "expiry" {
			least, most = int((lifetime - time.Since(began) - clockSlack).Milliseconds()), int((lifetime + clockSlack).Milliseconds())
		}
		if got < least || got > most {
			t.Errorf("%s returned %d, want %d to %d; errors before it: %v", w.task, got, least, most, failures)
		}
		last, failures = got, nil
		w.succeeded.Add(1)
	}
}

// produce pushes elements for the pop task, so slowly that the task is usually blocked.
func produce(ctx context.Context, t *testing.T, c *redis.Client) {
	for n := 1; ctx.Err() == nil; n++ {
		if err := c.RPush(ctx, tag+"pop", n).Err(); err != nil && ctx.Err() == nil {
			t.Errorf("push %d: %v", n, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func awaitRounds(t *testing.T, workers []*worker) {
	t.Helper()
	for _, w := range workers {
		w.succeeded.Store(0)
	}
	for _, w := range workers {
		await(t, w.task+" has done its rounds", func() bool { return w.succeeded.Load() >= rounds })
	}
}

func startNodes(t *testing.T) []servertest.Node {
	return servertest.StartCluster(t, servertest.ClusterConfig{Program: program, ReplicaPorts: true})
}

// roles returns the node that leads the partition of tag, and another.
func roles(t *testing.T, nodes []servertest.Node) (leader, follower servertest.Node) {
	c := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nodes[0].Address}})
	defer c.Close()
	master, err := c.MasterForKey(t.Context(), tag)
	check(t, err)
	for _, n := range nodes {
		if n.Address == master.Options().Addr {
			leader = n
		} else {
			follower = n
		}
	}
	return leader, follower
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("waited %v in vain until %s", patience, what)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
