package redis_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// largeReplica returns a replica with collections of n elements, a few long elements, and strings of up to longMiB MiB.
func largeReplica(t testing.TB, n, longMiB int) *replica {
	r := newReplica(t)
	must := func(args [][]byte) {
		if result := r.run(store.DoOp(args)); result.Code != store.OK {
			t.Fatalf("%s: %s", args[0], result.Value)
		}
	}
	for from := 0; from < n; from += 1000 {
		var singles, pairs [][]byte
		for i := from; i < from+1000; i++ {
			number := fmt.Append(nil, i)
			singles, pairs = append(singles, number), append(pairs, number, number)
		}
		must(append(split("RPUSH list"), singles...))
		must(append(split("RPUSH same"), slices.Repeat(split("a"), 1000)...))
		must(append(split("SADD set"), singles...))
		must(append(split("HSET hash"), pairs...))
		must(append(split("ZADD zset"), pairs...))
		if from < 20_000 {
			must(append(split("SADD medium"), singles...))
		}
	}
	must(append(split("SADD wide"), make([]byte, 1<<20)))
	must(append(split("RPUSH widelist"), make([]byte, 1<<20)))
	must(split("SETBIT short 8000000 1"))
	for size := 8; size <= longMiB; size += 8 {
		must(split(fmt.Sprintf("SETBIT long %d 1", size<<23-1)))
	}
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, 2000)
	for i := range text {
		text[i] = "ab"[random.IntN(2)]
	}
	must(append(split("MSET text"), text))
	return r
}

func TestExtremesAreRefusedBeforeTheWork(t *testing.T) {
	r := largeReplica(t, 1000, 40)
	for command, want := range map[string]string{
		"SRANDMEMBER set -9223372036854775807":            redis.TooMuchWork,
		"HRANDFIELD hash -4611686018427387903 WITHVALUES": redis.TooMuchWork,
		"ZRANDMEMBER zset -1000000":                       redis.TooMuchWork,
		"SSCAN wide 0 MATCH *" + strings.Repeat("?", 999): redis.TooMuchWork,
		"LCS short short":                                 redis.TooMuchWork,
		"LCS absent long":                                 redis.TooMuchWork,
		"BITOP OR out long long":                          redis.TooMuchWork,
		"GETEX long":                                      redis.ReplyTooLong,
		"INCRBYFLOAT long 1":                              redis.NotAFloat,
		"INCRBYFLOAT out 1e999999999":                     redis.NotAFloat,
		"INCRBYFLOAT out 0x1p-999999999":                  redis.NotAFloat,
		"BITFIELD out SET u8 0 1 SET u8 #99999999 1":      "ERR not done",
		"LMPOP 9223372036854775807 list LEFT":             redis.SyntaxError,
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := r.watch(split(command))
		runtime.ReadMemStats(&after)
		allocated := after.TotalAlloc - before.TotalAlloc
		if !strings.HasPrefix(got, "-"+want) || strings.Contains(got, "; changes") || allocated > 512<<10 {
			t.Errorf("%.50s: %.200s, with %d bytes allocated", command, got, allocated)
		}
	}
	if got := r.do("SRANDMEMBER wide -10000"); got != "-"+redis.ReplyTooLong {
		t.Errorf("a reply of 10 GiB: %.200s", got)
	}
}

func TestCopiesCostTheirSize(t *testing.T) {
	r := largeReplica(t, 0, 0)
	var ops []store.Op
	for i := range 300 {
		ops = append(ops, store.DoOp(split(fmt.Sprint("COPY wide ", i))))
	}
	if results := r.apply(ops...); results[250].Code != store.OK || results[256].Code != store.TooLarge {
		t.Errorf("copies of 1 MiB: number 250 is %v, number 256 is %v", results[250], results[256])
	}
	if got := r.do("SCARD 256"); got != ":0" {
		t.Errorf("a refused copy has %s members", got)
	}
}

func TestStreamWorkIsCharged(t *testing.T) {
	const blocks = 200
	r := newReplica(t)
	r.do("XGROUP CREATE s g 0 MKSTREAM")
	for range blocks / 20 {
		r.apply(slices.Repeat([]store.Op{store.DoOp(split("XADD s * f v"))}, 20*100)...)
	}
	for _, c := range []struct {
		command string
		least   int32
	}{
		{"XREVRANGE s + -", 100 * blocks}, {"XREADGROUP GROUP g c STREAMS s >", 100 * blocks}, {"XPENDING s g IDLE 999 - + 1", 100 * blocks},
		{"XGROUP DELCONSUMER s g c", 100 * blocks}, {"XTRIM s MAXLEN 0", 2 * blocks},
	} {
		if result := r.run(store.DoOp(split(c.command))); result.Code != store.OK || result.Steps < c.least {
			t.Errorf("%s ended %v after %d steps", c.command, result.Code, result.Steps)
		}
	}
}

// One command can fill a new collection with about as many arguments as the server accepts.
func TestBulkCommandsFitTheBudget(t *testing.T) {
	r := newReplica(t)
	for command, n := range map[string]int{"RPUSH list": 65534, "SADD set": 65534, "HSET hash": 65534, "ZADD zset": 60000} {
		args := split(command)
		for i := range n {
			args = append(args, fmt.Append(nil, i))
		}
		if result := r.run(store.DoOp(args)); result.Code != store.OK {
			t.Errorf("%s with %d arguments: %s", command, n, result.Value)
		}
	}
}

// Removing a large range must fit the budget, or a sliding window that has grown too long could never be trimmed.
func TestLargeRangesFitTheBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("short: builds collections of 120,000 elements")
	}
	r := largeReplica(t, 120_000, 0)
	for _, step := range [][2]string{
		{"ZRANGESTORE copy zset 0 99999", ":100000"}, {"ZUNIONSTORE out 1 copy", ":100000"}, {"SUNIONSTORE out set", ":120000"},
		{"ZREMRANGEBYSCORE zset 0 (60000", ":60000"}, {"ZREM zset 59999 60000", ":1"},
	} {
		if got := r.do(step[0]); got != step[1] {
			t.Errorf("%s: %s", step[0], got)
		}
	}
}

// BenchmarkBudget measures how long one log entry can occupy a replica. A transaction repeats a command until it
// exhausts the budget or reaches the limit on commands, and is then undone. Each % is replaced with a different number
// below a million.
func BenchmarkBudget(b *testing.B) {
	const elements = 1_000_000
	r, random := largeReplica(b, elements, 512), rand.New(rand.NewPCG(1, 1))
	many := func(args string) string { return strings.Repeat(" "+args, 25) }
	for _, command := range []string{
		"RPUSH list" + many("%"), "LSET list % a", "LRANGE same 0 -1", "RPOP list 1000", "LPOS list a RANK -1",
		"LREM same 1000 a", "RPOPLPUSH widelist widelist", "BLPOP a 1e-4000",
		"HSET hash" + many("% a"), "HDEL hash" + many("%"), "HMGET hash" + many("%"), "HGETALL hash",
		"HRANDFIELD hash 10000", "HSCAN hash 0 COUNT 100000 MATCH *a",
		"SADD set" + many("a%"), "SPOP set 1000", "SRANDMEMBER wide -100", "SSCAN wide 0 MATCH *??????a",
		"SINTERCARD 2 set set", "SINTERCARD 2 medium set", "SUNION set", "SUNIONSTORE out medium", "SDIFFSTORE out wide",
		"ZADD zset" + many("% %"), "ZADD out" + many("5e-324 a"), "ZREM zset" + many("%"), "ZRANGE zset 0 9999 WITHSCORES",
		"ZUNIONSTORE out 1 medium", "ZPOPMIN zset 1000", "ZCOUNT zset % %", "ZUNION 1 medium WITHSCORES",
		"ZREMRANGEBYRANK zset 1000 50000", "ZRANGESTORE out zset 0 199999",
		"SORT medium", "MSET" + many("% a"), "COPY short %", "EXPIRE long 1%", "LCS text text",
		"INCRBYFLOAT % 1e4900", "INCRBYFLOAT % 0." + strings.Repeat("1428", 1000), "INCRBYFLOAT % 1e-35000",
		"SETBIT short % 1", "SETBIT long % 1", "BITFIELD out" + many("INCRBY i64 1 1"),
		"BITCOUNT long", "BITOP NOT out short",
		"HEXPIRE hash 1000 FIELDS 25" + many("%"), "PFADD sketch" + many("%"), "PFCOUNT a b",
		"GEOSEARCH zset FROMMEMBER 0 BYRADIUS 1000 m ASC", "GEOPOS zset" + many("%"),
	} {
		b.Run(fmt.Sprintf("%.24s", command), func(b *testing.B) {
			ops, template := []store.Op{{Kind: store.Begin}}, split(command)
			for len(ops) < store.MaxOps-1 {
				args := slices.Clone(template)
				for i, arg := range args {
					if prefix, ok := strings.CutSuffix(string(arg), "%"); ok {
						args[i] = fmt.Append([]byte(prefix), random.IntN(elements))
					}
				}
				ops = append(ops, store.DoOp(args))
			}
			ops = append(ops, store.Op{Kind: store.Require, Key: []byte("absent"), Version: 1})
			steps := r.store.Steps()
			for b.Loop() {
				r.apply(ops...)
			}
			b.ReportMetric(float64(r.store.Steps()-steps)/float64(b.N), "steps/op")
		})
	}
}
