package resp_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// payload draws an argument for RESTORE, which is sometimes damaged.
func (g *generator) payload() string {
	list, set, hash, sorted := new(collection.List), new(collection.Set), new(collection.Hash), new(collection.SortedSet)
	for range 1 + g.IntN(g.Size+1) {
		element := []byte(g.Element())
		list.Insert(0, element)
		set.Add(element)
		hash.Set(element, []byte(g.Value()))
		sorted.Set(element, float64(g.IntN(9))/4)
	}
	found := draw.OneOf[collection.Collection](g.Generator, nil, list, set, hash, sorted)
	p := string(rdb.Payload(rdb.Value{Chunks: [][]byte{[]byte(g.Value())}, Collection: found}))
	headless := p[1:]
	// Without its first byte, the payload of an empty string keeps its checksum, and Redis restores the footer as the value.
	if strings.HasPrefix(p, "\x00\x00") {
		headless = ""
	}
	return g.Mostly(p, "", headless, p[:len(p)-1], string(rdb.Payload(rdb.Value{Collection: new(collection.Set)})))
}

// canonicalPayload returns a payload in our encoding, which depends only on the value. Other text stays as it is.
func canonicalPayload(text string) string {
	if item, err := rdb.ReadPayload([]byte(text), rdb.Meter{}); err == nil {
		return string(rdb.Payload(item.Value))
	}
	return text
}

// Redis moves its keys to a cluster with every form of MIGRATE, and takes them back with RESTORE.
func TestMigrateFromRedis(t *testing.T) {
	servertest.SkipIfShort(t, "waits for a Redis Cluster to start")
	node := startNode(t, 4)
	ours := dialEndpoint(t, node)
	defer ours.Close()
	host, port, _ := net.SplitHostPort(node)
	redis := dialEndpoint(t, startRedis(t))
	defer redis.Close()
	expect := func(e *endpoint, want, command string) {
		t.Helper()
		args := strings.Fields(strings.Replace(command, "MIGRATE", "MIGRATE "+host+" "+port, 1))
		if i := slices.Index(args, `""`); i >= 0 {
			args[i] = ""
		}
		if got := e.do(args...).String(); !strings.Contains(got, want) {
			t.Fatalf("%s: %s, want %s", command, got, want)
		}
	}
	const keys = "string list set hash zset stream"
	for command := range strings.SplitSeq("SET string "+strings.Repeat("compressible", 100)+";RPUSH list a 1 b;SADD set 1 2 3;HSET hash f v;"+
		"ZADD zset 1.5 a inf b;XADD stream 1-1 f v;XADD stream 2-1 g w;XGROUP CREATE stream g 0;"+
		"XREADGROUP GROUP g c COUNT 1 STREAMS stream >;EXPIRE list 1000", ";") {
		if v := redis.do(strings.Fields(command)...); !v.succeeded() {
			t.Fatalf("%s: %v", command, v)
		}
	}
	contents := func(e *endpoint) (all string) {
		for read := range strings.SplitSeq("GET string;LRANGE list 0 -1;SORT set;HGETALL hash;ZRANGE zset 0 -1 WITHSCORES;"+
			"XRANGE stream - +;XPENDING stream g;XINFO GROUPS stream", ";") {
			all += fmt.Sprintln(e.do(strings.Fields(read)...))
		}
		return all
	}
	want := contents(redis)
	same := func(e *endpoint, when string) {
		t.Helper()
		if got := contents(e); got != want {
			t.Fatalf("%s:\n%s\nwant\n%s", when, got, want)
		}
	}
	expect(ours, "OK", "FLUSHALL") // waits for a leader
	expect(redis, `+"OK"`, "MIGRATE string 0 30000 COPY")
	expect(redis, "BUSYKEY", "MIGRATE string 0 30000 COPY")
	expect(redis, `+"OK"`, `MIGRATE "" 0 30000 COPY REPLACE KEYS `+keys)
	same(ours, "after MIGRATE COPY")
	expect(ours, `:"1"`, "PERSIST list")

	expect(ours, "OK", "ACL SETUSER mover on >secret %W~* +select +restore +restore-asking")
	expect(redis, "WRONGPASS", "MIGRATE string 3 30000 AUTH2 mover wrong COPY")
	expect(redis, `+"OK"`, `MIGRATE "" 3 30000 REPLACE AUTH2 mover secret KEYS `+keys)
	expect(redis, `:"0"`, "DBSIZE")
	expect(ours, "OK", "SELECT 3")
	same(ours, "after MIGRATE to another database")

	// A node of Redis Cluster sends RESTORE-ASKING.
	member := dialEndpoint(t, startRedisWith(t, []string{"cluster-enabled yes", "cluster-port " + servertest.FreePort(t)}))
	defer member.Close()
	expect(member, "OK", "CLUSTER ADDSLOTSRANGE 0 16383")
	for began := time.Now(); !strings.Contains(member.do("CLUSTER", "INFO").text, "state:ok") && time.Since(began) < patience; {
		time.Sleep(50 * time.Millisecond)
	}
	expect(ours, "OK", "ACL SETUSER default >password")
	for key := range strings.FieldsSeq(keys) {
		if v := member.do("RESTORE", key, "0", ours.do("DUMP", key).text); v.text != "OK" {
			t.Fatalf("Redis answers our payload of %s with %v", key, v)
		}
	}
	same(member, "after RESTORE in Redis")
	expect(ours, "OK", "SELECT 5")
	for key := range strings.FieldsSeq(keys) {
		expect(member, `+"OK"`, "MIGRATE "+key+" 5 30000 AUTH password")
	}
	same(ours, "after MIGRATE from Redis Cluster")
	expect(member, "cmdstat_migrate:calls=6", "INFO commandstats")
}

// RESTORE is a write like any other, also across partitions.
func TestRestoreWakesAndInvalidates(t *testing.T) {
	t.Parallel()
	node := startNode(t, 4)
	var conns [4]*endpoint
	for i := range conns {
		conns[i] = dialEndpoint(t, node)
		defer conns[i].Close()
	}
	e, popper, reader, cache := conns[0], conns[1], conns[2], conns[3]
	e.do("RPUSH", "a", "job")
	e.do("XADD", "b", "1-1", "f", "entry")
	list := e.do("DUMP", "a").text
	cache.do("HELLO", "3")
	cache.do("CLIENT", "TRACKING", "ON")
	cache.do("DUMP", "c")
	popper.Send("BLPOP", "c", "0")
	reader.Send("XREAD", "BLOCK", "0", "STREAMS", "d", "0")
	for began := time.Now(); !strings.Contains(e.do("INFO", "clients").text, "blocked_clients:2"); time.Sleep(time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatal("the clients do not block")
		}
	}
	e.do("MULTI")
	e.do("RESTORE", "c", "0", list)
	e.do("RESTORE", "a", "0", list)
	e.do("EVAL", "return redis.call('restore', KEYS[2], 0, redis.call('dump', KEYS[1]))", "2", "b", "d")
	if got := e.do("EXEC").String(); got != `*[+"OK" -"BUSYKEY Target key name already exists." +"OK"]` {
		t.Fatal(got)
	}
	for i, want := range []string{"job", "entry", "invalidate"} {
		if got := conns[1+i].next().String(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
