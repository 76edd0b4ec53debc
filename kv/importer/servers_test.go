package importer_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestMain(m *testing.M) {
	flag.Set("test.parallel", "4") // regardless of the CPU count, because the tests mostly wait for servers
	os.Exit(m.Run())
}

// An endpoint is a go-redis client for one Redis server or one Understudy node.
type endpoint struct {
	t       *testing.T
	address string
	clients sync.Map // by database
}

func (e *endpoint) db(n int) *redis.Client {
	c, found := e.clients.Load(n)
	if !found {
		fresh := redis.NewClient(&redis.Options{Addr: e.address, DB: n, Protocol: 2, ReadTimeout: time.Minute, DisableIdentity: true})
		e.t.Cleanup(func() { fresh.Close() })
		c, _ = e.clients.LoadOrStore(n, fresh)
	}
	return c.(*redis.Client)
}

func fields(command string) (args []any) {
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return args
}

// do runs a command in database 0.
func (e *endpoint) do(format string, args ...any) string {
	e.t.Helper()
	command := fmt.Sprintf(format, args...)
	v, err := e.db(0).Do(context.Background(), fields(command)...).Result()
	if err != nil && err != redis.Nil {
		e.t.Fatalf("%.100s: %v", command, err)
	}
	return fmt.Sprint(v)
}

func (e *endpoint) info(name string) string {
	_, rest, _ := strings.Cut(e.do("INFO all"), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// redisProgram may be another release of Redis, or Valkey.
var redisProgram = cmp.Or(os.Getenv("UNDERSTUDY_TEST_REDIS_SERVER"), "redis-server")

func beforeRedis7(t *testing.T) bool {
	_, version := servertest.RedisVersion(t, redisProgram)
	return version < 7
}

// A redisServer is a process of redisProgram.
type redisServer struct {
	*endpoint
	dir  string
	stop func()
}

func startRedis(t *testing.T, options ...string) *redisServer {
	t.Helper()
	return startRedisAt(t, t.TempDir(), servertest.FreePort(t), options...)
}

func startRedisAt(t *testing.T, dir, port string, options ...string) *redisServer {
	t.Helper()
	settings := []string{"repl-diskless-sync yes", "repl-diskless-sync-delay 0", "hz 50"}
	if !beforeRedis7(t) {
		settings = append(settings, "enable-debug-command yes")
	}
	address, stop := servertest.StartRedis(t, servertest.RedisConfig{Program: redisProgram, Dir: dir, Port: port, Settings: append(settings, options...)})
	return &redisServer{&endpoint{t: t, address: address}, dir, stop}
}

func (r *redisServer) source() importer.Source { return importer.Source{Address: r.address} }

func (r *redisServer) has(command string) bool { return r.do("COMMAND INFO %s", command) != "[<nil>]" }

var await = servertest.Await

// A target is a cluster to import into.
type target struct {
	*endpoint
	nodes  *server.Cluster
	client *client.Client
}

// startTarget starts one node with four partitions, unless the configuration says otherwise.
func startTarget(t *testing.T, config server.LocalConfig) *target {
	t.Helper()
	config.Nodes, config.Partitions = cmp.Or(config.Nodes, 1), cmp.Or(config.Partitions, 4)
	nodes, err := server.StartLocal(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nodes.Shutdown(context.Background()) })
	c, err := client.New(t.Context(), client.Config{Addresses: nodes.Addrs(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &target{&endpoint{t: t, address: nodes.RedisAddrs()[0]}, nodes, c}
}

// contents describes every key of the given servers with its value and deadlines, in a form that does not depend on
// the implementation.
func contents(t *testing.T, databases []int, servers ...*endpoint) map[string]string {
	t.Helper()
	all, ctx := map[string]string{}, context.Background()
	for _, e := range servers {
		for _, db := range databases {
			keys, err := e.db(db).Keys(ctx, "*").Result()
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range keys {
				all[fmt.Sprintf("%d/%q", db, key)] = describeKey(t, e.db(db), key)
			}
		}
	}
	return all
}

func describeKey(t *testing.T, c *redis.Client, key string) string {
	ctx := context.Background()
	var value any
	var err error
	kind := c.Type(ctx, key).Val()
	switch kind {
	case "string":
		value, err = c.Get(ctx, key).Result()
	case "list":
		value, err = c.LRange(ctx, key, 0, -1).Result()
	case "set":
		value, err = c.SMembersMap(ctx, key).Result()
	case "zset":
		value, err = c.ZRangeWithScores(ctx, key, 0, -1).Result()
	case "hash":
		value, err = describeHash(c, key)
	case "stream":
		value, err = describeStream(c, key)
	}
	if err != nil {
		t.Fatalf("reading the %s %q: %v", kind, key, err)
	}
	deadline, err := c.Do(ctx, "PEXPIRETIME", key).Int64()
	if err != nil {
		if deadline = c.Do(ctx, "PTTL", key).Val().(int64); deadline > 0 {
			deadline += time.Now().UnixMilli()
		}
	}
	if deadline > 0 && beforeRedis7(t) { // PTTL is not exact, but the tests use whole seconds
		deadline = time.UnixMilli(deadline).Round(time.Second).UnixMilli()
	}
	return fmt.Sprint(kind, " until ", deadline, " ", value)
}

func describeHash(c *redis.Client, key string) (any, error) {
	values, err := c.HGetAll(context.Background(), key).Result()
	names := slices.Sorted(maps.Keys(values))
	for i, at := range c.HPExpireTime(context.Background(), key, names...).Val() { // none before Redis 7.4
		if at > 0 {
			values[names[i]] += fmt.Sprint(" until ", at)
		}
	}
	return values, err
}

// describeStream leaves out what Redis does not replicate exactly: the times of consumers, and how much a group has read.
func describeStream(c *redis.Client, key string) (any, error) {
	ctx := context.Background()
	pairs := func(v any) map[any]any {
		m := map[any]any{}
		for pair := range slices.Chunk(v.([]any), 2) {
			m[pair[0]] = pair[1]
		}
		return m
	}
	info, err := c.Do(ctx, "XINFO", "STREAM", key).Result()
	if err != nil {
		return nil, err
	}
	parts := []any{pairs(info)["last-generated-id"], c.Do(ctx, "XRANGE", key, "-", "+").Val()}
	for _, group := range c.Do(ctx, "XINFO", "GROUPS", key).Val().([]any) {
		g := pairs(group)
		parts = append(parts, g["name"], g["last-delivered-id"])
		pending, _ := c.Do(ctx, "XPENDING", key, g["name"], "-", "+", 1<<30).Slice()
		for _, p := range pending {
			p := p.([]any)
			parts = append(parts, p[0], p[1], p[3]) // without the idle time
		}
	}
	return parts, nil
}

func requireSame(t *testing.T, got, want map[string]string) {
	t.Helper()
	if len(want) == 0 {
		t.Fatal("the source has no keys")
	}
	all := maps.Clone(got)
	maps.Copy(all, want)
	differences := 0
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if g, w := got[key], want[key]; g != w {
			same := 0
			for same < min(len(g), len(w)) && g[same] == w[same] {
				same++
			}
			from := max(same-60, 0)
			if differences < 5 {
				t.Errorf("%s differs at byte %d:\n got %.200q\nwant %.200q", key, same, g[from:], w[from:])
			}
			differences++
		}
	}
	if differences > 0 {
		t.Fatalf("%d of %d keys differ", differences, len(all))
	}
}
