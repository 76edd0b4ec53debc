package libraries_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// Each library reads a counter through its cache, before and after the counter's leader is killed. Its driver has the
// tasks "read" and "hits", which returns how many reads the cache has answered.
func TestCaches(t *testing.T) {
	for name, connect := range map[string]library{"rueidis": rueidisCache, "node-redis": nodeLibrary("node-redis-cache")} {
		for mode, cluster := range map[string]bool{"single": false, "cluster": true} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				nodes := startNodes(t)
				leader, follower := roles(t, nodes)
				control := redis.NewClient(&redis.Options{Addr: follower.Address, MaxRetries: -1, ReadTimeout: patience})
				defer control.Close()
				do := connect(t, follower.Address, cluster)
				for round := range 2 * rounds {
					if round == rounds {
						check(t, leader.Process.Kill())
					}
					want, err := control.Incr(t.Context(), tag).Result()
					check(t, err)
					await(t, "the cache returns the newest value", func() bool {
						before, _ := do("hits", tag, "")
						got, err := do("read", tag, "")
						after, _ := do("hits", tag, "")
						return err == nil && int64(got) == want && after > before
					})
				}
			})
		}
	}
}

func rueidisCache(t *testing.T, address string, cluster bool) driver {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}, ForceSingleClient: !cluster})
	check(t, err)
	t.Cleanup(c.Close)
	hits := 0
	return func(task, key, _ string) (int, error) {
		if task == "hits" {
			return hits, nil
		}
		result := c.DoCache(t.Context(), c.B().Get().Key(key).Cache(), time.Hour)
		if result.IsCacheHit() {
			hits++
		}
		return number(result.ToString())
	}
}
