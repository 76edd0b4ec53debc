package resp_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/server"
)

// TestFunctionCommandsAsInRedis uses libraries with one function, because Redis lists functions in the order of a hash table.
func TestFunctionCommandsAsInRedis(t *testing.T) {
	t.Parallel()
	pairs := startPairs(t)
	library := func(name, body string) string { return "#!lua name=" + name + "\n" + body }
	register := func(arguments string) string {
		return "FUNCTION|LOAD|" + library("bad", "redis.register_function"+arguments)
	}
	get := library("reader", `redis.register_function{function_name='get', description='reads', flags={'allow-oom', 'NO-WRITES'},
		callback=function(keys) return redis.call('get', keys[1]) end}`)
	set := library("writer", "redis.register_function('set', function(keys, args) return redis.call('mset', keys[1], args[1], args[2], 2) end)")
	lines := []string{
		"FUNCTION|FLUSH", "FUNCTION|LIST", "FUNCTION|STATS", "FCALL|get|1|k", "FUNCTION|LOAD|" + get, "FUNCTION|LOAD|" + get + " ",
		"FUNCTION|LOAD|REPLACE|" + get, "FUNCTION|LIST", "FUNCTION|LIST|WITHCODE|LIBRARYNAME|R*", "FUNCTION|LIST|LIBRARYNAME|x",
		"FUNCTION|LIST|LIBRARYNAME", "FUNCTION|LIST|WITHCODE|WITHCODE", "FUNCTION|LOAD|other|" + get,
		"MULTI", "FCALL|set|1|k|v|other", "FUNCTION|LOAD|" + set, "FCALL|SET|1|k|v|other", "FCALL_RO|get|1|other", "EXEC",
		"FUNCTION|STATS", "FCALL_RO|set|1|k|v|other", "FCALL|get|x", "FCALL|get|-1", "FCALL|get|2|k", "FCALL|get|0", "FCALL|get",
		"FLUSHALL", "SCRIPT|FLUSH", "FCALL|get|1|k", "FUNCTION|KILL", "EVAL|return redis.call('fcall', 'get', 0)|0",
		"FUNCTION|DELETE|writer", "FUNCTION|DELETE|nothing", "FCALL|set|1|k|v|other", "FUNCTION|FLUSH|never", "FUNCTION|FLUSH|SYNC|x",
		"FUNCTION|RESTORE|short", "FUNCTION|RESTORE|short|never", "FUNCTION|RESTORE|short|FLUSH|x",
		"FUNCTION|LOAD|return 1", "FUNCTION|LOAD|#!lua", "FUNCTION|LOAD|#!lua\n", "FUNCTION|LOAD|#!js name=a\n", "FUNCTION|LOAD|#!lua a=b\n",
		"FUNCTION|LOAD|#!lua name=a name=b\n", "FUNCTION|LOAD|" + library("a.b", ""), "FUNCTION|LOAD|" + library("a", "return 1"),
		"FUNCTION|LOAD|" + library("a", "x = 1"), "FUNCTION|LOAD|" + library("a", "redis.call('ping')"),
		"FUNCTION|LOAD|" + library("a", "redis.x = 1"), "FUNCTION|LOAD|" + library("a", "return math"),
		register("()"), register("('f')"), register("({}, 1)"), register("('f', 1)"), register("('a-b', redis.log)"),
		register("('GET', redis.log)"), register("('f', redis.log) redis.register_function('f', redis.log)"),
		register("{function_name='f'}"), register("{callback=redis.log}"), register("{other=1}"), register("{callback=1}"),
		register("{description={}}"), register("{function_name={}}"), register("{flags=1}"), register("{flags={'other'}}"),
		"MULTI", "FUNCTION|LIST", "FUNCTION|STATS", "EXEC",
		"MULTI", "FUNCTION|LIST|LIBRARYNAME|r*", "SET|k|v", "FUNCTION|FLUSH|ASYNC", "FUNCTION|STATS", "EXEC", "FUNCTION|LIST",
	}
	for protocol := 2; protocol <= 3; protocol++ {
		s := sequence{protocol: protocol}
		for _, line := range lines {
			s.steps = append(s.steps, drawnStep{args: strings.Split(line, "|")})
		}
		for _, servers := range pairs {
			if _, d := servers.compare(t, s); d != nil {
				t.Errorf("protocol %d, %d partitions:\n%v", protocol, servers.partitions, d)
			}
		}
	}
}

func counterLibrary(step int) string {
	return fmt.Sprintf("#!lua name=counter\nredis.register_function('add', function(keys) return redis.call('incrby', keys[1], %d) end)", step)
}

func TestDumpsOfFunctionsTravelToRedisAndBack(t *testing.T) {
	t.Parallel()
	ctx, ours := t.Context(), single(t, &machine{redis: startNode(t, 4)})
	theirs := redis.NewClient(&redis.Options{Addr: startRedis(t)})
	defer theirs.Close()
	// Redis compresses this text in its payload.
	text := counterLibrary(3) + strings.Repeat("\n-- padding", 1000)
	must(ours.FunctionLoad(ctx, text).Result())(t)
	for _, pair := range [][2]*redis.Client{{ours, theirs}, {theirs, ours}} {
		from, to := pair[0], pair[1]
		payload := must(from.FunctionDump(ctx).Result())(t)
		must(from.FunctionFlush(ctx).Result())(t)
		must(to.FunctionRestore(ctx, payload).Result())(t)
		if n, err := to.FCall(ctx, "add", []string{"n"}).Int(); n != 3 || err != nil {
			t.Errorf("got %d, %v", n, err)
		}
	}
}

func TestClusterClientsChangeLibrariesAtEveryMaster(t *testing.T) {
	t.Parallel()
	machines, ctx := startCluster(t), t.Context()
	rdb := cluster(t, machines)
	everywhere := func(args ...any) {
		t.Helper()
		must(0, rdb.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error { return master.Do(ctx, args...).Err() }))(t)
	}
	everywhere("FUNCTION", "LOAD", counterLibrary(1))
	for i, m := range machines {
		must(single(t, m).FunctionLoadReplace(ctx, counterLibrary(i+2)).Result())(t)
		next := single(t, machines[(i+1)%len(machines)])
		if n, err := next.FCall(ctx, "add", []string{fmt.Sprint("n", i)}).Int(); n != i+2 || err != nil {
			t.Errorf("after load %d, another node has returned %d, %v", i, n, err)
		}
	}
	everywhere("FUNCTION", "DELETE", "counter")
	if err := rdb.FCall(ctx, "add", []string{"n"}).Err(); !redis.HasErrorPrefix(err, "Function not found") {
		t.Errorf("after the deletion: %v", err)
	}
}

func TestFunctionsKeepToTheirCallersPermissions(t *testing.T) {
	t.Parallel()
	address, ctx := startNode(t, 2), t.Context()
	admin := single(t, &machine{redis: address})
	text := "#!lua name=lib\nredis.register_function('read', function(_, args) return redis.call('exists', args[1]) end)"
	must(admin.FunctionLoad(ctx, text).Result())(t)
	rules := []string{"on", ">password", "+@connection", "+@scripting", "-@write", "-fcall_ro", "+exists", "~app:*"}
	must(admin.ACLSetUser(ctx, "app", rules...).Result())(t)
	app := redis.NewClient(&redis.Options{Addr: address, Username: "app", Password: "password"})
	defer app.Close()
	for _, row := range []struct {
		args []any
		want string
	}{
		{[]any{"FCALL", "read", 1, "app:1", "app:2"}, "<nil>"},
		{[]any{"FCALL", "read", 1, "other", "app:2"}, "NOPERM"},
		{[]any{"FCALL", "read", 1, "app:1", "other"}, "ERR The user executing the script can't access"},
		{[]any{"FCALL_RO", "read", 0}, "NOPERM"},
		{[]any{"FUNCTION", "FLUSH"}, "NOPERM"},
		{[]any{"FUNCTION", "LOAD", "REPLACE", text}, "NOPERM"},
	} {
		if got := fmt.Sprint(app.Do(ctx, row.args...).Err()); !strings.HasPrefix(got, row.want) {
			t.Errorf("%v: got %s, want %s", row.args, got, row.want)
		}
	}
}

// In strict mode with replica ports, CLUSTER NODES lists every node as a master, and redis-cli sends a change to each of them.
func TestEveryMasterOfOnePartitionAcceptsAChange(t *testing.T) {
	t.Parallel()
	for _, config := range []server.LocalConfig{{Partitions: 1, ClusterMode: "strict"}, {Partitions: 4}} {
		config.Tuning.RedisTimeout = patience
		cluster := must(server.StartLocal(t.Context(), config))(t)
		defer cluster.Shutdown(t.Context())
		ctx, addresses := t.Context(), cluster.RedisAddrs()
		if config.ClusterMode == "" { // it has one master
			addresses = addresses[:1]
		}
		for _, args := range [][]any{{"FUNCTION", "LOAD", counterLibrary(1)}, {"FUNCTION", "DELETE", "counter"}} {
			for _, address := range addresses {
				must(0, single(t, &machine{redis: address}).Do(ctx, args...).Err())(t)
			}
			if err := single(t, &machine{redis: addresses[0]}).Do(ctx, args...).Err(); len(addresses) == 1 && err == nil {
				t.Errorf("the only master has accepted %v twice, unlike Redis", args[:2])
			}
		}
	}
}
