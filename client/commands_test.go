package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A step is a call of a named method, which exists on both Client and Batch.
type step struct {
	method string
	args   []any
	want   string
}

func do(method, want string, args ...any) step { return step{method, args, want} }

type (
	fields = map[string]string
	scores = map[string]float64
)

var inf = math.Inf(1)

// script uses every method that a Batch has. Its keys share a partition.
var script = []step{
	do("Publish", "0", "unheard", "m"),
	do("SPublish", "0", "{t}unheard", "m"),
	do("GetString", " false", "{t}s"),
	do("Set", "false", "{t}s", "a", client.IfPresent()),
	do("Set", "true", "{t}s", "", client.IfAbsent()),
	do("GetString", " true", "{t}s"),
	do("Set", "false", "{t}s", "b", client.IfAbsent()),
	do("Set", "false", "{t}s", "b", client.IfValue("x"), client.TTL(time.Hour)),
	do("TTL", "-1ns true", "{t}s"),
	do("Set", "true", "{t}s", "b", client.IfValue(""), client.TTL(time.Hour)),
	do("Set", "true", "{t}s", "c\r\n\x00", client.KeepTTL()),
	do("TTL", "1h0m0s true", "{t}s"),
	do("Expire", "false", "{t}s", 2*time.Hour, client.IfNoTTL()),
	do("Expire", "false", "{t}s", 2*time.Hour, client.IfLess()),
	do("Expire", "true", "{t}s", 2*time.Hour, client.IfHasTTL(), client.IfGreater()),
	do("TTL", "2h0m0s true", "{t}s"),
	do("Persist", "true", "{t}s"),
	do("GetSet", "c\r\n\x00 true", "{t}s", "d"),
	do("Append", "2", "{t}s", []byte("e")),
	do("Get", "[100 101] true", "{t}s"),
	do("CompareAndSet", "false", "{t}s", []byte(nil), []byte("f")),
	do("CompareAndSet", "true", "{t}s", []byte("de"), []byte("f")),
	do("CompareAndDelete", "false", "{t}s", []byte("x")),
	do("CompareAndDelete", "true", "{t}s", []byte("f")),
	do("CompareAndDelete", "false", "{t}s", []byte("")),
	do("TTL", "0s false", "{t}s"),
	do("Set", "true", "{t}s", "g", client.ExpiresAt(time.Now().Add(3*time.Hour))),
	do("TTL", "3h0m0s true", "{t}s"),
	do("ExpireAt", "true", "{t}s", time.Unix(1, 0)),
	do("Exists", "false", "{t}s"),
	do("Put", "", "{t}s", []byte("40")),
	do("Increment", "42", "{t}s", int64(2)),
	do("IncrementFloat", "42.5", "{t}s", 0.5),
	do("Rename", "", "{t}s", "{t}r"),
	do("GetDel", "42.5 true", "{t}r"),
	do("MSet", "", fields{"{t}a": "1", "{t}b": "", "{t}c": "3"}),
	do("MGet", "map[{t}a:1 {t}b:]", "{t}a", "{t}none", "{t}b"),
	do("Delete", "true", "{t}c"),
	do("Del", "2", "{t}a", "{t}b", "{t}c"),

	do("HSet", "2", "{t}h", fields{"a": "1", "b": "2"}),
	do("HSetNX", "false", "{t}h", "a", "x"),
	do("HIncrBy", "-4", "{t}h", "a", int64(-5)),
	do("HIncrByFloat", "2.25", "{t}h", "b", 0.25),
	do("HGet", "-4 true", "{t}h", "a"),
	do("HGet", " false", "{t}h", "z"),
	do("HMGet", "map[b:2.25]", "{t}h", "z", "b"),
	do("HGetAll", "map[a:-4 b:2.25]", "{t}h"),
	do("HDel", "1", "{t}h", "a", "z"),
	do("HExists", "true", "{t}h", "b"),
	do("HKeys", "[b]", "{t}h"),
	do("HLen", "1", "{t}h"),
	do("Type", "hash", "{t}h"),

	do("LPop", " false", "{t}l"),
	do("RPush", "3", "{t}l", "c", "d", "c"),
	do("LPush", "5", "{t}l", "b", "a"),
	do("LRem", "1", "{t}l", int64(-1), "c"),
	do("LSet", "", "{t}l", int64(1), "B"),
	do("LRange", "[a B c d]", "{t}l", int64(0), int64(-1)),
	do("LIndex", "d true", "{t}l", int64(-1)),
	do("LMove", "a true", "{t}l", "{t}l", client.Left, client.Right),
	do("LTrim", "", "{t}l", int64(1), int64(-1)),
	do("LPop", "c true", "{t}l"),
	do("RPop", "a true", "{t}l"),
	do("LLen", "1", "{t}l"),

	do("SAdd", "3", "{t}x", "a", "b", "c", "a"),
	do("SRem", "1", "{t}x", "c", "z"),
	do("SMove", "true", "{t}x", "{t}y", "b"),
	do("SAdd", "1", "{t}y", "a"),
	do("SInter", "[a]", "{t}x", "{t}y"),
	do("SDiff", "[b]", "{t}y", "{t}x"),
	do("SUnion", "[a]", "{t}none", "{t}x"),
	do("SIsMember", "false", "{t}x", "b"),
	do("SCard", "2", "{t}y"),
	do("SMembers", "[a]", "{t}x"),
	do("SPop", "a true", "{t}x"),

	do("ZPopMin", "{ 0} false", "{t}z"),
	do("ZAdd", "4", "{t}z", scores{"a": -inf, "b": 0.1, "c": 3, "d": 1e100}),
	do("ZAdd", "0", "{t}z", scores{"b": 0, "c": 4, "e": 1}, client.IfPresent(), client.IfGreater()),
	do("ZIncrBy", "5.5", "{t}z", "c", 1.5),
	do("ZScore", "0.1 true", "{t}z", "b"),
	do("ZRank", "0 true", "{t}z", "a"),
	do("ZRank", "3 true", "{t}z", "a", client.Reverse()),
	do("ZRank", "0 false", "{t}z", "e"),
	do("ZRange", "[{a -Inf} {b 0.1} {c 5.5} {d 1e+100}]", "{t}z", int64(0), int64(-1)),
	do("ZRange", "[{d 1e+100}]", "{t}z", int64(0), int64(0), client.Reverse()),
	do("ZRangeByScore", "[{c 5.5}]", "{t}z", 0.1, 1e100, client.ExcludeMin(), client.ExcludeMax()),
	do("ZRangeByScore", "[{c 5.5}]", "{t}z", 0.1, inf, client.Reverse(), client.ExcludeMin(), client.Limit(1, 2)),
	do("ZCount", "2", "{t}z", -inf, 5.5, client.ExcludeMax()),
	do("ZPopMin", "{a -Inf} true", "{t}z"),
	do("ZPopMax", "{d 1e+100} true", "{t}z"),
	do("ZRemRangeByScore", "1", "{t}z", 0.0, 1.0),
	do("ZCard", "1", "{t}z"),
	do("ZRem", "1", "{t}z", "c"),

	do("XAdd", "", "{t}x", fields{"a": "1"}, client.IfPresent()),
	do("XGroupCreate", "", "{t}x", "g", "$"),
	do("XAdd", "1-0", "{t}x", fields{"a": "1"}, client.EntryID("1")),
	do("XAdd", "2-0", "{t}x", fields{"a": "2", "b": ""}, client.EntryID("2"), client.MaxLen(1), client.Approximate()),
	do("XAdd", "3-0", "{t}x", fields{"a": "3"}, client.EntryID("3")),
	do("XAdd", "4-0", "{t}x", fields{"a": "4"}, client.EntryID("4"), client.MinID("2")),
	do("XLen", "3", "{t}x"),
	do("XRange", "[{2-0 map[a:2 b:]} {3-0 map[a:3]}]", "{t}x", "-", "(4-0"),
	do("XRange", "[{4-0 map[a:4]}]", "{t}x", "-", "+", client.Reverse(), client.Count(1)),
	do("XRead", "map[{t}x:[{3-0 map[a:3]}]]", fields{"{t}x": "2", "{t}none": "0"}, client.Count(1)),
	do("XRead", "map[]", fields{"{t}x": "$"}),
	do("XReadGroup", "map[{t}x:[{2-0 map[a:2 b:]}]]", "g", "c", fields{"{t}x": ">"}, client.Count(1), client.NoAck()),
	do("XReadGroup", "map[{t}x:[{3-0 map[a:3]} {4-0 map[a:4]}]]", "g", "c", fields{"{t}x": ">"}),
	do("XInfoGroups", "[{g 4-0 1 2 0}]", "{t}x"),
	do("XDel", "1", "{t}x", "3", "9"),
	do("XReadGroup", "map[{t}x:[{3-0 map[]} {4-0 map[a:4]}]]", "g", "c", fields{"{t}x": "0"}),
	do("XClaim", "[]", "{t}x", "g", "d", time.Hour, "4"),
	do("XAutoClaim", "{[{4-0 map[a:4]}] [3-0] 0-0}", "{t}x", "g", "d", time.Duration(0), "0"),
	do("XGroupDelConsumer", "0", "{t}x", "g", "c"),
	do("XAck", "1", "{t}x", "g", "4", "4"),
	do("XPending", "[]", "{t}x", "g", "-", "+", int64(10)),
	do("XGroupDestroy", "true", "{t}x", "g"),
	do("XTrim", "2", "{t}x", client.MaxLen(0)),

	do("Command", "OK", "set", "{t}s", 1.5),
	do("Command", "1.5", "GET", "{t}s"),
	do("Eval", "4", client.NewScript("return redis.call('APPEND', KEYS[1], ARGV[1])"), []string{"{t}s"}, 7),
	do("EvalReadOnly", "1.57", client.NewScript("return redis.call('GET', KEYS[1])"), []string{"{t}s"}),
}

// call calls a method and returns its results.
func call(receiver any, method string, args ...any) []reflect.Value {
	var in []reflect.Value
	for _, arg := range args {
		in = append(in, reflect.ValueOf(arg))
	}
	return reflect.ValueOf(receiver).MethodByName(method).Call(in)
}

func (s step) check(t *testing.T, results []reflect.Value) {
	t.Helper()
	var texts []string
	for _, r := range results[:len(results)-1] {
		v := r.Interface()
		if ttl, ok := v.(time.Duration); ok && ttl > 0 {
			v = ttl.Round(time.Hour)
		}
		texts = append(texts, fmt.Sprint(v))
	}
	if got, err := strings.Join(texts, " "), results[len(results)-1]; got != s.want || !err.IsNil() {
		t.Errorf("%s%v = %q, %v; want %q", s.method, s.args, got, err, s.want)
	}
}

// queueScript queues the steps of script in a batch, and returns a function that checks their results.
func queueScript(t *testing.T, b *client.Batch) (check func()) {
	var results []any
	for _, s := range script {
		results = append(results, call(b, s.method, s.args...)[0].Interface())
	}
	return func() {
		for i, s := range script {
			method := "Value"
			if _, ok := results[i].(*client.Status); ok {
				method = "Err"
			}
			s.check(t, call(results[i], method))
		}
	}
}

func TestTypedCommands(t *testing.T) {
	t.Run("alone", func(t *testing.T) {
		c, ctx := connect(), soon(t)
		for _, s := range script {
			s.check(t, call(c, s.method, append([]any{ctx}, s.args...)...))
		}
	})
	t.Run("batch", func(t *testing.T) {
		b := connect().NewBatch()
		defer queueScript(t, b)()
		if err := b.Exec(soon(t)); err != nil || b.Len() != 0 {
			t.Errorf("%v, and %d commands are left", err, b.Len())
		}
	})
	t.Run("transaction", func(t *testing.T) {
		var check func()
		if err := connect().Transaction(soon(t), func(tx *client.Batch) error {
			check = queueScript(t, tx)
			return nil
		}); err != nil {
			t.Error(err)
		}
		check()
	})
	for m := range reflect.TypeFor[*client.Batch]().Methods() {
		if m.Name != "Exec" && m.Name != "Len" && !slices.ContainsFunc(script, func(s step) bool { return s.method == m.Name }) {
			t.Errorf("the script does not use %s", m.Name)
		}
	}
}

func TestRejectedCommands(t *testing.T) {
	c, ctx := connect(), soon(t)
	must(c.Set(ctx, "k", "v"))
	for _, s := range []step{
		do("Set", "the TTL is 0s", "k", "x", client.TTL(0)),
		do("Set", "TTL and KeepTTL cannot be combined", "k", "x", client.TTL(time.Second), client.KeepTTL()),
		do("Set", "IfAbsent and IfValue cannot be combined", "k", "x", client.IfAbsent(), client.IfValue("v")),
		do("Set", "given twice", "k", "x", client.TTL(time.Second), client.TTL(time.Hour)),
		do("Set", "IfNoTTL does not apply", "k", "x", client.IfNoTTL()),
		do("Set", "zero Option", "k", "x", client.Option{}),
		do("Set", "key of 300000 bytes", strings.Repeat("k", 300000), "x"),
		do("Expire", "must be positive", "k", -time.Second),
		do("Expire", "IfAbsent does not apply", "k", time.Second, client.IfAbsent()),
		do("Expire", "not compatible", "k", time.Second, client.IfNoTTL(), client.IfLess()),
		do("ExpireAt", "after 1970", "k", time.Time{}),
		do("ZAdd", "TTL does not apply", "z", scores{"a": 1}, client.TTL(time.Second)),
		do("ZAdd", "not a valid float", "z", scores{"a": math.NaN()}),
		do("ZRange", "Limit does not apply", "z", int64(0), int64(1), client.Limit(0, 1)),
		do("ZRangeByScore", "negative", "z", 0.0, 1.0, client.Limit(-1, 1)),
		do("XAdd", "Approximate needs MaxLen or MinID", "x", fields{"a": "1"}, client.Approximate()),
		do("XTrim", "MaxLen or MinID is required", "x"),
		do("XRead", "NoAck does not apply", fields{"x": "0"}, client.NoAck(), client.Block()),
		do("XReadGroup", "NOGROUP", "g", "c", fields{"x": ">"}, client.Block()),
		do("LPush", "wrong number of arguments for 'lpush'", "l"),
		do("LMove", "syntax error", "l", "l", client.Side(""), client.Left),
		do("BLPop", "wrong number of arguments"),
		do("BLPop", "WRONGTYPE", "k"),
		do("Lock", "minimum", "lock", client.TTL(time.Millisecond)),
		do("Lock", "IfAbsent does not apply", "lock", client.IfAbsent()),
		do("Command", `unknown command "FOO"`, "FOO", "k"),
		do("Command", "pass each argument separately", "DEL k"),
		do("Command", "wrong number of arguments for 'get'", "GET"),
		do("Command", "syntax error", "SET", "k", "x", "NX", "XX"),
		do("Command", "syntax error", "FLUSHALL", "now"),
		do("Command", "timeout is negative", "BLPOP", "l", -1),
		do("Command", "argument 2: a time.Duration is ambiguous", "EXPIRE", "k", time.Second),
		do("Command", "struct {} is not supported", "SET", "k", struct{}{}),
		do("Command", "nil is not supported", "SET", "k", (*time.Time)(nil)),
	} {
		results := call(c, s.method, append([]any{ctx}, s.args...)...)
		if err, _ := results[len(results)-1].Interface().(error); !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), s.want) {
			t.Errorf("%s%.40v: %v; want %q", s.method, s.args, err, s.want)
		}
	}
	if v, _, _ := c.GetString(ctx, "k"); v != "v" || must(c.DBSize(ctx)) != 1 {
		t.Errorf("a rejected command had an effect: %q", v)
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestRedisErrors(t *testing.T) {
	c, ctx := connect(), soon(t)
	must(c.HSet(ctx, "h", fields{"text": "x", "max": fmt.Sprint(math.MaxInt64)}))
	_, _, errGet := c.Get(ctx, "h")
	causes := []error{client.ErrWrongType, client.ErrNotANumber, client.ErrOverflow, client.ErrValueTooLarge, client.ErrOutOfMemory}
	for _, row := range []struct {
		err, cause error
		code       string
	}{
		{errOf(c.LPush(ctx, "h", "x")), client.ErrWrongType, "WRONGTYPE"},
		{errGet, client.ErrWrongType, "WRONGTYPE"},
		{errOf(c.HIncrBy(ctx, "h", "text", 1)), client.ErrNotANumber, "ERR"},
		{errOf(c.HIncrBy(ctx, "h", "max", 1)), client.ErrOverflow, "ERR"},
		{errOf(c.Command(ctx, "SETRANGE", "s", 1<<30, "x")), client.ErrValueTooLarge, "ERR"},
		{c.Rename(ctx, "{a}1", "{a}2"), nil, "ERR"},
	} {
		failure, _ := errors.AsType[*client.Error](row.err)
		reply, _ := errors.AsType[*client.RedisError](row.err)
		if failure == nil || failure.Code != client.Invalid || reply == nil || reply.Code != row.code {
			t.Errorf("%v is not an invalid command with the Redis code %s", row.err, row.code)
		}
		for _, cause := range causes {
			if errors.Is(row.err, cause) != (cause == row.cause) {
				t.Errorf("errors.Is(%v, %v) is wrong", row.err, cause)
			}
		}
	}
}

func TestReplies(t *testing.T) {
	c, ctx := connect(), soon(t)
	type name string
	must(c.Command(ctx, "RPUSH", "l", name("a"), []byte("b"), uint8(3), true, float32(0.1), []string{"x", "y"}, net.IPv6loopback))
	must(c.HSet(ctx, "h", fields{"f": "7"}))
	must(c.ZAdd(ctx, "z", scores{"m": 1.5}))
	for command, want := range map[string]any{
		"LRANGE l 0 -1":            []any{"a", "b", "3", "1", "0.1", "x", "y", "::1"},
		"HGETALL h":                map[string]any{"f": "7"},
		"HMGET h f g":              []any{"7", nil},
		"ZRANGE z 0 -1 WITHSCORES": []any{[]any{"m", 1.5}},
		"OBJECT ENCODING l":        "quicklist",
		"GET none":                 nil,
		"BLPOP none 0.01":          nil,
		"EXISTS l h z none":        int64(3),
		"DBSIZE":                   int64(3),
		"KEYS [h]":                 []any{"h"},
	} {
		words := strings.Fields(command)
		if r, err := c.Command(ctx, words[0], words[1:]); err != nil || !reflect.DeepEqual(r.Value(), want) {
			t.Errorf("%s: %#v, %v", command, r.Value(), err)
		}
	}
	if key := must(must(c.Command(ctx, "RANDOMKEY")).Text()); !must(c.Exists(ctx, key)) {
		t.Errorf("RANDOMKEY returned %q", key)
	}
	for _, row := range []struct{ command, method, want string }{
		{"HGET h f", "Int", "7"}, {"ZSCORE z m", "Float", "1.5"}, {"HGETALL h", "Map", "map[f:7]"},
		{"LRANGE l 0 1", "Strings", "[a b]"}, {"HMGET h f g", "Items", "[7 <nil>]"},
		{"GET none", "Text", "the reply is null"}, {"GET none", "Int", "the reply is null"},
		{"LINDEX l 0", "Int", `the reply is "a", not an integer`}, {"HGETALL h", "Text", "the reply is a map, not a string"},
		{"LRANGE l 0 1", "Map", "the reply is an array, not a map"}, {"HMGET h f g", "Strings", "element 1: the reply is null; use Items"},
	} {
		words := strings.Fields(row.command)
		results := call(must(c.Command(ctx, words[0], words[1:])), row.method)
		if !results[1].IsNil() {
			results = results[1:]
		}
		if got := fmt.Sprint(results[0].Interface()); got != row.want {
			t.Errorf("%s of %s: %s, want %s", row.method, row.command, got, row.want)
		}
	}
}

// For every command of the Redis port, Client.Command either runs it or returns an error that says what to use instead.
func TestEveryRedisCommandIsKnown(t *testing.T) {
	c, ctx := connect(), soon(t)
	rdb := goredis.NewClient(&goredis.Options{Addr: shared.cluster.RedisAddrs()[0], ReadTimeout: time.Minute})
	defer rdb.Close()
	names := must(rdb.CommandList(ctx, nil).Result())
	if len(names) <= len(redis.Table()) {
		t.Fatalf("the Redis port lists only %d commands", len(names))
	}
	for _, name := range names {
		words := strings.Split(name, "|")
		if _, err := c.Command(ctx, words[0], words[1:]); err != nil && strings.Contains(err.Error(), "unknown command") {
			t.Error(err)
		}
	}
}

func TestLargeCommands(t *testing.T) {
	c, ctx := connect(), soon(t)
	values, b := fields{}, c.NewBatch()
	for i := range store.MaxOps + 1000 {
		values[fmt.Sprint("key", i)] = fmt.Sprint(i)
		b.Set(fmt.Sprint("key", i), fmt.Sprint(i))
	}
	must(0, b.Exec(ctx))
	keys := append(slices.Collect(maps.Keys(values)), "none")
	if got, err := c.MGet(ctx, keys...); err != nil || !maps.Equal(got, values) {
		t.Errorf("MGet returned %d of %d values, %v", len(got), len(values), err)
	}
	if n, err := c.Del(ctx, keys...); err != nil || int(n) != len(values) {
		t.Errorf("Del deleted %d of %d keys, %v", n, len(values), err)
	}
	element := string(long(store.MaxValueBytes + 1))
	must(c.RPush(ctx, "l", element))
	if got, _, err := c.LPop(ctx, "l"); err != nil || got != element {
		t.Errorf("LPop returned %d of %d bytes, %v", len(got), len(element), err)
	}
}

func TestBlockingPops(t *testing.T) {
	c, ctx := connect(), soon(t)
	must(c.RPush(ctx, "{t}l", "a", "b", "c"))
	must(c.ZAdd(ctx, "z", scores{"a": 1, "b": 2, "c": 3}))
	for _, s := range []step{
		do("BRPop", "{t}l c", "none", "{t}l"),
		do("BLMove", "a", "{t}l", "{t}m", client.Left, client.Right),
		do("BLPop", "{t}m a", "{t}m", "{t}l"),
		do("BZPopMin", "z {a 1}", "none", "z"),
		do("BZPopMax", "z {c 3}", "z"),
		do("Command", "[{t}l [b]]", "BLMPOP", 0, 1, "{t}l", "LEFT"),
	} {
		s.check(t, call(c, s.method, append([]any{ctx}, s.args...)...))
	}
	brief, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if _, _, err := c.BLPop(brief, "empty"); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("BLPop of an empty list: %v", err)
	}
	must(c.RPush(ctx, "empty", "x"))
	if must(c.LLen(ctx, "empty")) != 1 {
		t.Error("a canceled BLPop took an element")
	}
}
