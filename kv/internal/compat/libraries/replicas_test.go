package libraries_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// Each library reads a counter with its option for replica reads, before and after the counter's leader is killed.
func TestReplicaReads(t *testing.T) {
	for name, connect := range map[string]library{
		"go-redis":        goRedisReplicas(redis.ClusterOptions{ReadOnly: true}),
		"go-redis-random": goRedisReplicas(redis.ClusterOptions{RouteRandomly: true}),
		"ioredis":         nodeLibrary("ioredis-replicas"),
		"node-redis":      nodeLibrary("node-redis-replicas"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t)
			leader, follower := roles(t, nodes)
			port := replicaPort(t, follower)
			await(t, "all replica ports are listed", func() bool {
				return strings.Count(port.ClusterNodes(t.Context()).Val(), "slave ") == len(nodes)
			})
			control := redis.NewClient(&redis.Options{Addr: follower.Address, MaxRetries: -1, ReadTimeout: patience})
			defer control.Close()
			read := connect(t, follower.Address, true)
			for _, kill := range []bool{false, true} {
				if kill {
					check(t, leader.Process.Kill())
					read("read", tag, "") // during the election; it may fail
				}
				want, err := control.Incr(t.Context(), tag).Result()
				check(t, err)
				began, inARow := time.Now(), 0
				await(t, "reads return the newest value, and have reached a replica port", func() bool {
					got, err := read("read", tag, "")
					inARow++
					if err != nil || int64(got) != want {
						inARow = 0
					}
					if (err != nil && !kill) || (err == nil && (int64(got) > want || (kill && got == 0))) {
						t.Errorf("read %d, %v, after writing %d", got, err, want)
					}
					// Either survivor may be the new leader, whose replica port is then not listed for this key.
					return inARow >= rounds && slices.ContainsFunc(nodes, func(n servertest.Node) bool { return n != leader && readSince(t, n, began) })
				})
			}
		})
	}
}

func replicaPort(t *testing.T, n servertest.Node) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: n.Replica})
	t.Cleanup(func() { c.Close() })
	return c
}

// readSince reports whether the last command of a connection to the node's replica port is a recent GET.
func readSince(t *testing.T, n servertest.Node, began time.Time) bool {
	list, err := replicaPort(t, n).ClientList(t.Context()).Result()
	check(t, err)
	for line := range strings.Lines(list) {
		_, rest, _ := strings.Cut(line, " idle=")
		idle, _ := strconv.Atoi(strings.Fields(rest)[0])
		if strings.Contains(line, fmt.Sprintf(" laddr=%s ", n.Replica)) && strings.Contains(line, " cmd=get ") &&
			time.Duration(idle)*time.Second <= time.Since(began) {
			return true
		}
	}
	return false
}

func goRedisReplicas(options redis.ClusterOptions) library {
	return func(t *testing.T, address string, _ bool) driver {
		options.Addrs, options.MaxRedirects, options.ClusterStateReloadInterval = []string{address}, -1, time.Second
		c := redis.NewClusterClient(&options)
		t.Cleanup(func() { c.Close() })
		return func(_, key, _ string) (int, error) {
			n, err := c.Get(t.Context(), key).Int()
			if err == redis.Nil {
				return 0, nil
			}
			return n, err
		}
	}
}
