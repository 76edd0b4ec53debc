package resp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestScriptsAreKnownToAllNodes(t *testing.T) {
	t.Parallel()
	machines, ctx := startCluster(t), t.Context()
	first, second, third := single(t, machines[0]), single(t, machines[1]), single(t, machines[2])
	loaded, evaluated := redis.NewScript("return redis.call('incr', KEYS[1])"), redis.NewScript("return redis.call('decr', KEYS[1])")
	must(loaded.Load(ctx, first).Result())(t)
	must(evaluated.Eval(ctx, first, []string{"{a}n"}).Result())(t)
	for s, want := range map[*redis.Script]string{loaded: "{a}1", evaluated: "{a}2"} {
		if _, err := s.EvalSha(ctx, second, []string{want}).Result(); err != nil {
			t.Errorf("another node does not find a script: %v", err)
		}
	}
	must(first.ScriptFlush(ctx).Result())(t)
	for _, rdb := range []*redis.Client{first, third} {
		if err := loaded.EvalSha(ctx, rdb, []string{"n"}).Err(); !redis.HasErrorPrefix(err, "NOSCRIPT") {
			t.Errorf("after SCRIPT FLUSH: %v", err)
		}
	}
	// The second node has cached the script's text, and sends it to the partition again.
	if n, err := loaded.EvalSha(ctx, second, []string{"{a}1"}).Int(); n != 2 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	err := first.Eval(ctx, "redis.call('del', KEYS[1]) return redis.call('set', '{b}1', 'x')", []string{"{a}1"}).Err()
	if err != nil || first.Exists(ctx, "{a}1").Val() != 0 || first.Get(ctx, "{b}1").Val() != "x" {
		t.Errorf("a script with a key of another partition: %v", err)
	}
}

func TestScriptsWakeBlockedClients(t *testing.T) {
	t.Parallel()
	rdb, ctx := single(t, &machine{redis: startLocal(t, 1, 2).RedisAddrs()[0]}), t.Context()
	popped := make(chan string)
	go func() { popped <- fmt.Sprint(rdb.BLPop(ctx, patience, "{q}jobs").Result()) }()
	for began := time.Now(); !strings.Contains(rdb.Info(ctx, "clients").Val(), "blocked_clients:1"); time.Sleep(time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatal("BLPOP does not block")
		}
	}
	must(rdb.Eval(ctx, "redis.call('lpush', KEYS[1] .. 'jobs', 'a') return redis.call('lpush', KEYS[1] .. 'jobs', 'b')", []string{"{q}"}).Result())(t)
	if got := <-popped; got != "[{q}jobs b] <nil>" {
		t.Errorf("BLPOP returned %s", got)
	}
}

// Each script uses an undeclared key in the partition of its declared key. The texts differ, so the store has not
// cached any of them.
func TestSimulatedScriptsKeepTheirPlace(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		var e exchange
		for i := range 4 {
			declared, hidden := fmt.Sprint("{a}", prefix, i), fmt.Sprint("{e}", prefix, i)
			text := fmt.Sprint("return redis.call('incr', ARGV[1]) -- ", declared)
			e.add(1, "INCR", hidden)
			e.add(2, "EVAL", text, 1, declared, hidden)
			e.add(2, "GET", hidden)
			e.add("OK", "MULTI")
			e.add("QUEUED", "EVAL", text+" again", 1, declared, hidden)
			e.add("QUEUED", "EVALSHA", redis.NewScript(text).Hash(), 1, declared, hidden)
			e.add([]int{3, 4}, "EXEC")
			e.add(5, "INCR", hidden)
			e.add(5, "EVAL_RO", "return redis.call('get', ARGV[1])", 1, declared, hidden)
		}
		return e.play(t, c)
	})
}

// TestScriptCommandsAsInRedis compares the commands that load and run scripts. TestDifferential runs the data commands
// inside scripts, and package lua compares the language.
func TestScriptCommandsAsInRedis(t *testing.T) {
	t.Parallel()
	pairs := startPairs(t)
	hash := func(text string) string { return redis.NewScript(text).Hash() }
	const get, other = "return redis.call('get', KEYS[1])", "return ARGV"
	lines := []string{
		"SCRIPT|FLUSH", "SET|k|v", "EVALSHA|" + hash(get) + "|1|k", "EVAL|" + get + "|1|k", "EVALSHA|" + hash(get) + "|1|k",
		"EVALSHA_RO|" + strings.ToUpper(hash(get)) + "|1|k", "SCRIPT|EXISTS|" + hash(get) + "|" + hash(other) + "|short",
		"EVALSHA|short|0", "EVAL|return 1|-1", "EVAL|return 1|2|k", "EVAL|return 1|x", "EVAL|return 1",
		"MULTI", "SCRIPT|LOAD|" + other, "EVALSHA|" + hash(other) + "|1|k|a|b", "EVALSHA|" + hash("") + "|0",
		"EVAL|redis.call('set', 'k', 'w') redis.call('incr', 'k')|0", "GET|k", "EXEC",
		"EVAL_RO|redis.call('del', 'k')|0", "EVAL_RO|#!lua\nreturn 1|0", "EVAL|#!lua flags=no-writes\nredis.call('del', 'k')|0",
		"SCRIPT|KILL", "SCRIPT|FLUSH|never", "SCRIPT|FLUSH|ASYNC", "EVALSHA|" + hash(get) + "|1|k",
	}
	for _, call := range []string{
		"'ping'", "'ping', 'a'", "'ping', 'a', 'b'", "'echo', 'a'", "'dbsize'", "'keys', 'k*'", "'keys', ''", "'scan', 0",
		"'scan', 'x'", "'scan', 0, 'count', 0", "'scan', 0, 'count', 'x'", "'scan', 0, 'match'", "'scan', 0, 'type', 'list'",
		"'select', 0", "'select', 99", "'multi'", "'blpop', 'l', 0", "'eval', 'return 1', 0", "'nothing'", "'get'",
		"'flushdb', 'x'", "'flushdb'", "'dbsize'",
	} {
		lines = append(lines, "EVAL|return redis.call("+call+")|0")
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
