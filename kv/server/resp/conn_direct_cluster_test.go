package resp_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// directReads returns how many reads a node has answered directly, or zero if INFO fails.
func directReads(ctx context.Context, rdb *redis.Client) int {
	n, _ := strconv.Atoi(rdb.InfoMap(ctx, "stats").Item("Stats", "total_direct_reads"))
	return n
}

// Counters rise while each node in turn hands over its partitions and restarts. No read at any node may return less
// than an increment that was acknowledged before the read began. This test is meant for the race detector.
func TestDirectReadsWhileLeadersChange(t *testing.T) {
	servertest.SkipIfShort(t, "restarts every node of a real cluster")
	c := startLocal(t, 3, 4)
	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	var acknowledged [8]atomic.Int64
	play := func(rdb *redis.Client, written int) {
		var floors []int64
		replies, _ := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
			for key := range acknowledged {
				floors = append(floors, acknowledged[key].Load())
				p.Get(ctx, fmt.Sprint("k", key))
			}
			if written >= 0 {
				p.Incr(ctx, fmt.Sprint("k", written))
				p.Get(ctx, fmt.Sprint("k", written))
			}
			return nil
		})
		if written >= 0 && replies[len(floors)].Err() == nil {
			sum := replies[len(floors)].(*redis.IntCmd).Val()
			acknowledged[written].Store(sum)
			replies[len(floors)], floors = replies[len(floors)+1], append(floors, sum)
		}
		for i, floor := range floors {
			if got, err := replies[i].(*redis.StringCmd).Int64(); got < floor && (err == nil || err == redis.Nil) {
				t.Errorf("%v after %d was acknowledged", replies[i], floor)
			}
		}
		time.Sleep(time.Millisecond)
	}
	var clients []*redis.Client
	for i, address := range c.RedisAddrs() {
		rdb := single(t, &machine{redis: address})
		clients = append(clients, rdb)
		for _, writes := range []bool{true, false, false} {
			workers.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					if writes {
						play(rdb, (i+3*n)%len(acknowledged))
					} else {
						play(rdb, -1)
					}
				}
			})
		}
	}
	awaitDirectReads := func() {
		total := func() (n int) {
			for _, rdb := range clients {
				n += directReads(ctx, rdb)
			}
			return n
		}
		for before, deadline := total(), time.Now().Add(patience); total() < before+200; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the nodes answer no reads directly")
			}
		}
	}
	for id := 1; id <= len(clients); id++ {
		awaitDirectReads()
		must(0, c.StopNode(id))(t)
		must(0, c.StartNode(ctx, id))(t)
		must(0, c.Ready(ctx))(t)
	}
	awaitDirectReads()
}

// atLeader runs a test on a simulated cluster without faults. It passes a connection to the leader of the key k, and
// one to a follower.
func atLeader(t *testing.T, test func(t *testing.T, c *simtest.Cluster, leader, other *redis.Client)) {
	atLeaderIn(t, "calm", test)
}

func atLeaderIn(t *testing.T, scenario string, test func(t *testing.T, c *simtest.Cluster, leader, other *redis.Client)) {
	simtest.Run(t, simtest.Config{Scenario: scenario, Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		var leader, other *redis.Client
		for _, address := range c.Addresses() {
			rdb := redis.NewClient(&redis.Options{
				Addr: address, Dialer: c.Dial, PoolSize: 1, MaxRetries: -1, ReadTimeout: -1,
				MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
			})
			defer rdb.Close()
			for range 3 {
				rdb.Get(t.Context(), "k")
			}
			if directReads(t.Context(), rdb) == 0 {
				t.Fatalf("%s does not answer directly", address)
			}
			probe := redis.NewClient(new(*rdb.Options()))
			defer probe.Close()
			must(probe.Do(t.Context(), "CLIENT", "CAPA", "redirect").Result())(t)
			probe.Get(t.Context(), "k") // a node redirects only to a leader that it has known for a second
			time.Sleep(1500 * time.Millisecond)
			if probe.Get(t.Context(), "k").Err() == redis.Nil {
				leader = rdb
			} else {
				other = rdb
			}
		}
		if leader == nil || other == nil {
			t.Fatal("no node, or every node, leads")
		}
		test(t, c, leader, other)
	})
}

func TestSimulatedDirectReadsWaitForEarlierWrites(t *testing.T) {
	atLeader(t, func(t *testing.T, _ *simtest.Cluster, leader, _ *redis.Client) {
		got := sendPipeline(t, leader, []any{"GET", "k"}, []any{"INCR", "k"}, []any{"GET", "k"})
		if fmt.Sprint(got) != "[<nil> 1 1]" {
			t.Errorf("GET, INCR and GET are answered %q", got)
		}
	})
}

// While a leader is paused its successor takes a write. The read that waits at the old leader must see that write.
func TestSimulatedDirectReadsEndWithTheLease(t *testing.T) {
	atLeader(t, func(t *testing.T, c *simtest.Cluster, leader, other *redis.Client) {
		ctx := t.Context()
		must(leader.Set(ctx, "k", "old", 0).Result())(t)
		c.Strike(plan.Strike{Kind: plan.Isolate, Target: c.Leader("k"), For: time.Minute})
		c.Strike(plan.Strike{Kind: plan.Pause, Target: c.Leader("k"), For: 20 * time.Second})
		time.Sleep(5 * time.Second)
		must(other.Set(ctx, "k", "new", 0).Result())(t)
		if got, err := leader.Get(ctx, "k").Result(); err == nil && got != "new" {
			t.Errorf("the former leader returns %q", got)
		}
	})
}

func TestSimulatedDirectReadsSeeExpiry(t *testing.T) {
	atLeader(t, func(t *testing.T, _ *simtest.Cluster, leader, follower *redis.Client) {
		for ttl := 5 * time.Millisecond; ttl < 200*time.Millisecond; ttl *= 2 {
			must(leader.Set(t.Context(), "k", "v", ttl).Result())(t)
			time.Sleep(ttl + 2*time.Millisecond)
			if got, err := leader.Get(t.Context(), "k").Result(); err != redis.Nil {
				t.Errorf("after its TTL of %v the key has the value %q, %v", ttl, got, err)
			}
			leader, follower = follower, leader
		}
	})
}

// A group that looks idle quiesces and gives up its lease.
func TestSimulatedDirectReadsKeepTheLease(t *testing.T) {
	atLeaderIn(t, "testdata/leases.yaml", func(t *testing.T, _ *simtest.Cluster, leader, _ *redis.Client) {
		const reads = 100
		leader.Get(t.Context(), "k") // wakes the group
		time.Sleep(150 * time.Millisecond)
		// A read without a lease is direct too, but the slow log shows its wait for a confirmation.
		must(leader.ConfigSet(t.Context(), "slowlog-log-slower-than", "100").Result())(t)
		before := directReads(t.Context(), leader)
		for range reads {
			leader.Get(t.Context(), "k")
			time.Sleep(150 * time.Millisecond)
		}
		if n := directReads(t.Context(), leader) - before; n < reads-1 {
			t.Errorf("%d of %d reads were direct", n, reads)
		}
		for _, e := range must(leader.SlowLogGet(t.Context(), -1).Result())(t) {
			if e.Args[0] == "get" {
				t.Errorf("a read has waited for %v", e.Duration)
			}
		}
	})
}

func TestSimulatedSlowLogHasTheWaitOfAFollower(t *testing.T) {
	atLeader(t, func(t *testing.T, c *simtest.Cluster, _, follower *redis.Client) {
		ctx := t.Context()
		must(follower.Do(ctx, "SLOWLOG", "RESET").Result())(t)
		before := directReads(ctx, follower)
		c.Strike(plan.Strike{Kind: plan.Pause, Target: c.Leader("k"), For: 80 * time.Millisecond})
		follower.Get(ctx, "k")
		entries := follower.SlowLogGet(ctx, -1).Val()
		logged := slices.ContainsFunc(entries, func(e redis.SlowLog) bool { return e.Args[0] == "get" })
		if direct := directReads(ctx, follower) - before; !logged || direct != 1 {
			t.Errorf("after %d direct reads, the slow log has %v", direct, entries)
		}
	})
}
