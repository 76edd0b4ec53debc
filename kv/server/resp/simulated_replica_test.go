package resp_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// dialAt is dialSimulated for one port of one node. The client never reconnects without reporting an error.
func dialAt(t *testing.T, c *simtest.Cluster, address string) *redis.Conn {
	rdb := redis.NewClient(&redis.Options{
		Addr: address, Dialer: c.Dial, MaxRetries: -1, ReadTimeout: -1, DialerRetries: 1,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	t.Cleanup(func() { rdb.Close() })
	return rdb.Conn()
}

// atEachNode plays a round at every node. It reports whether any of them was conclusive, because some nodes may be
// down.
func atEachNode(c *simtest.Cluster, play func(node int) bool) (judged bool) {
	for node := range c.ReplicaAddresses() {
		judged = play(node) || judged
	}
	return judged
}

func TestSimulatedReplicaPortReadsItsOwnWrites(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		return atEachNode(c, func(node int) bool {
			ctx, conn, key := t.Context(), dialAt(t, c, c.ReplicaAddresses()[node]), fmt.Sprint(prefix, node)
			var read, pipelined, queued *redis.IntCmd
			err := conn.RPush(ctx, key, "a", "b").Err()
			if err == nil {
				read = conn.LLen(ctx, key)
				err = read.Err()
			}
			if err == nil {
				_, err = conn.Pipelined(ctx, func(p redis.Pipeliner) error {
					p.RPush(ctx, key, "c")
					pipelined = p.LLen(ctx, key)
					return nil
				})
			}
			if err == nil {
				err = conn.BLPop(ctx, time.Second, key).Err()
			}
			if err == nil {
				_, err = conn.TxPipelined(ctx, func(p redis.Pipeliner) error {
					queued = p.LLen(ctx, key)
					return nil
				})
			}
			if err == nil && (read.Val() != 2 || pipelined.Val() != 3 || queued.Val() != 2) {
				t.Errorf("the lengths are %d, %d and %d, want 2, 3 and 2", read.Val(), pipelined.Val(), queued.Val())
			}
			return err == nil
		})
	})
}

func TestSimulatedPoolReadsItsOwnWrites(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		return atEachNode(c, func(node int) bool {
			ctx, key := t.Context(), fmt.Sprint(prefix, node)
			reader := dialAt(t, c, c.ReplicaAddresses()[node])
			if reader.Ping(ctx).Err() != nil { // it connects first, so that a restart of the node breaks it
				return false
			}
			for _, address := range []string{c.Addresses()[node], c.ReplicaAddresses()[node]} {
				if dialAt(t, c, address).Set(ctx, key, address, 0).Err() != nil {
					return false
				}
				got, err := reader.Get(ctx, key).Result()
				if err != nil && err != redis.Nil {
					return false
				}
				if got != address {
					t.Errorf("read %q after a write at %s", got, address)
				}
			}
			return true
		})
	})
}

// Two connections at different nodes each write a key and then read the other's key. The keys are often in different
// partitions. In any single order of the four commands, one of the reads comes after both writes.
func TestSimulatedOwnWriteOrdersLaterReads(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		return atEachNode(c, func(node int) (judged bool) {
			ctx, ports := t.Context(), c.ReplicaAddresses()
			conns := []*redis.Conn{dialAt(t, c, ports[node]), dialAt(t, c, ports[(node+1)%len(ports)])}
			for pair := range 4 {
				key := func(side int) string { return fmt.Sprintf("%s%d-%d-%d", prefix, node, side, pair*(side+1)) }
				var both sync.WaitGroup
				results := make([]error, 2)
				for side, conn := range conns {
					both.Go(func() {
						if results[side] = conn.Set(ctx, key(side), "v", 0).Err(); results[side] == nil {
							results[side] = conn.Get(ctx, key(1-side)).Err()
						}
					})
				}
				both.Wait()
				if slices.ContainsFunc(results, func(err error) bool { return err != nil && err != redis.Nil }) {
					return judged
				}
				judged = true
				if results[0] == redis.Nil && results[1] == redis.Nil {
					t.Errorf("the writers of %s and %s have both missed the other's key", key(0), key(1))
				}
			}
			return judged
		})
	})
}

// The node's disk is stuck, so its replica has not applied the second write when the connection watches and reads the key.
func TestSimulatedWatchAtAReplicaLosesNoUpdate(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		return atEachNode(c, func(node int) bool {
			ctx, key, ports := t.Context(), fmt.Sprint(prefix, node), c.ReplicaAddresses()
			conn, other := dialAt(t, c, ports[node]), dialAt(t, c, ports[(node+1)%len(ports)])
			if conn.Set(ctx, key, 1, 0).Err() != nil || conn.Get(ctx, key).Err() != nil {
				return false
			}
			c.Strike(plan.Strike{Kind: plan.StickDisk, Target: plan.On(node + 1), For: 100 * time.Millisecond})
			if other.Incr(ctx, key).Err() != nil {
				return false
			}
			for range 10 {
				if conn.Do(ctx, "WATCH", key).Err() != nil {
					return false
				}
				n, err := conn.Get(ctx, key).Int()
				if err == nil {
					_, err = conn.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, key, n+1, 0).Err() })
				}
				if err == nil && n != 2 {
					t.Errorf("a transaction that read %d has overwritten the value 2", n)
				}
				if err != redis.TxFailedErr {
					return err == nil
				}
			}
			t.Error("the transaction fails although nobody else writes")
			return true
		})
	})
}

func TestSimulatedReplicaPortReadsWithoutAMajority(t *testing.T) {
	simtest.Run(t, simtest.Config{Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		ctx, writer := t.Context(), dialAt(t, c, c.Addresses()[1])
		if err := writer.Set(ctx, "k", "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, node := range []int{2, 3} {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.Target{Node: node}, For: time.Minute})
		}
		time.Sleep(5 * time.Second)
		conn := dialAt(t, c, c.ReplicaAddresses()[0])
		if got, err := conn.Get(ctx, "k").Result(); got != "v" {
			t.Errorf("the replica port returned %q, %v", got, err)
		}
		if got, err := dialAt(t, c, c.Addresses()[0]).Get(ctx, "k").Result(); !redis.HasErrorPrefix(err, "CLUSTERDOWN") {
			t.Errorf("the Redis port returned %q, %v", got, err)
		}
	})
}
