package resp_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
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
			if !redis.HasErrorPrefix(err, "OOM the libraries do not fit") {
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
		_, err := rdb.TxPipelined(ctx, func(tx redis.Pipeliner) error {
			tx.Set(ctx, "before", 1, 0)
			return tx.FunctionRestore(ctx, payload).Err()
		})
		if written := must(rdb.Exists(ctx, "before").Result())(t); !strings.Contains(fmt.Sprint(err), "OOM") || written != 0 {
			t.Errorf("%d partitions: a transaction with a restore has returned %v, and written %d keys", partitions, err, written)
		}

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

func TestInfoShowsTheMemoryOfLibraries(t *testing.T) {
	t.Parallel()
	const partitions, padding = 4, 10_000
	ctx, rdb := t.Context(), single(t, &machine{redis: startNode(t, partitions)})
	must(rdb.FunctionLoad(ctx, counterLibrary(1)+strings.Repeat(" ", padding)).Result())(t)
	servertest.Await(t, "INFO counts the library in every partition", func() bool {
		bytes, _ := strconv.Atoi(rdb.InfoMap(ctx, "memory").Item("Memory", "used_memory_functions"))
		return bytes > 8*partitions*padding
	})
}
