package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/server"
)

// Each library takes two fifths of a node's memory limit.
func TestLibrariesCannotStopWrites(t *testing.T) {
	t.Parallel()
	const memoryLimit = 8 << 20
	for _, partitions := range []int{1, 16} {
		ctx := t.Context()
		config := server.LocalConfig{Nodes: 3, Partitions: partitions, MaxMemory: memoryLimit, Tuning: server.Tuning{RedisTimeout: patience}}
		nodes := must(server.StartLocal(ctx, config))(t)
		t.Cleanup(func() { must(0, nodes.Shutdown(t.Context()))(t) })
		rdb := single(t, &machine{redis: nodes.RedisAddrs()[0]})
		load := func(name string) error {
			padding := strings.Repeat(" ", memoryLimit*2/5/8/partitions)
			text := fmt.Sprintf("#!lua name=%[1]s\nredis.register_function('%[1]s', function() return 1 end)%s", name, padding)
			return rdb.FunctionLoadReplace(ctx, text).Err()
		}
		requireRefusal := func(what string, err error) {
			t.Helper()
			if !redis.HasErrorPrefix(err, "OOM the libraries would take") {
				t.Fatalf("%d partitions, %s: got %v", partitions, what, err)
			}
			must(rdb.Set(ctx, "k", 1, 0).Result())(t)
		}

		must(0, load("a"))(t)
		payload := must(rdb.FunctionDump(ctx).Result())(t)
		must(rdb.FunctionFlush(ctx).Result())(t)
		must(0, load("b"))(t)
		must(0, load("c"))(t)
		requireRefusal("a third library", load("a"))
		requireRefusal("a restore", rdb.FunctionRestore(ctx, payload).Err())

		must(rdb.FunctionDelete(ctx, "c").Result())(t)
		must(rdb.Set(ctx, "data", strings.Repeat("v", memoryLimit/4), 0).Result())(t)
		requireRefusal("a second library beside keys", load("c"))
		must(rdb.Del(ctx, "data").Result())(t)
		must(rdb.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Result())(t)
		for i := range 200 {
			must(rdb.Set(ctx, fmt.Sprint(i), strings.Repeat("v", memoryLimit/800), 0).Result())(t)
		}
		must(0, load("c"))(t) // the keys can be evicted
	}
}
