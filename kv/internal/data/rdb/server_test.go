package rdb

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/reply"
)

var (
	serverBinary = flag.String("server", "redis-server", "path of the Redis or Valkey server that TestServer runs")
	record       = flag.Bool("record", false, "make TestServer write the server's fixtures to testdata")
)

// TestServer exchanges files and payloads with a real server, in both directions. The server's own replies to ordinary
// commands are the reference for the data. Other releases are covered by the files that testdata/record.sh has recorded. The hash
// templates of Redis 8.10 are tested only with handmade data, which follows the source code of Redis.
func TestServer(t *testing.T) {
	s := startServer(t)
	s.fill()
	want, digest := s.recordKeys(), s.text("DEBUG", "DIGEST")
	s.do("SAVE")
	file := must(os.ReadFile(s.file))
	if *record {
		name := filepath.Join("testdata", s.name)
		must(0, os.WriteFile(name+".rdb", file, 0o644))
		must(0, os.WriteFile(name+".txt", want.encode(), 0o644))
	}
	keys := checkFixture(t, file, want)

	// Valkey cannot load the RDB versions that Redis has introduced after 7.2, and Redis 6 cannot load our streams. For
	// the boundary, see appendBackLength.
	keys = slices.DeleteFunc(keys, func(it Item) bool {
		payload := Payload(it.Value)
		return int(payload[len(payload)-footerBytes]) > s.loads() || (s.version >= 8.8 && string(it.Key) == "boundary")
	})
	compare := func(how string) {
		for _, it := range keys {
			s.do("SELECT", it.DB)
			if got, want := withoutActiveTimes(s.describe(string(it.Key))), withoutActiveTimes(describe(&it)); got != want {
				t.Errorf("after %s, %q is\n%.2000s\nwant\n%.2000s", how, it.Key, got, want)
			}
		}
		if got := s.text("DEBUG", "DIGEST"); len(keys) == len(want) && got != digest {
			t.Errorf("after %s, the digest is %s instead of %s", how, got, digest)
		}
	}
	s.do("FLUSHALL")
	for _, it := range keys {
		s.do("SELECT", it.DB)
		s.do("RESTORE", string(it.Key), it.ExpiresAt, string(Payload(it.Value)), "ABSTTL")
	}
	compare("RESTORE")
	s = startServerWith(t, writeFile(keys))
	compare("loading")
}

// TestServerWithUnsupportedData records a file for TestUnsupportedDataIsNamed.
func TestServerWithUnsupportedData(t *testing.T) {
	if !*record {
		t.Skip("only records a fixture")
	}
	s := startServer(t)
	if s.name != "redis-8.8" {
		t.Skip("needs Redis 8.8")
	}
	s.do("FUNCTION", "LOAD", "#!lua name=tools\nredis.register_function('f', function() return 1 end)")
	s.run("ARSET array 0 hello -77 3.5 a-string-that-is-longer-than-the-others; ARSET array 100000 x; ARINSERT ring a b;" +
		"XADD released 1-1 f v; XADD released 2-1 f v; XGROUP CREATE released g 0; XREADGROUP GROUP g c STREAMS released >;" +
		"XNACK released g FAIL IDS 1 1-1; XADD idempotent IDMP producer 1 * f v; XADD idempotent IDMP producer 2 * f v;" +
		"SET plain v; SELECT 16; RPUSH high a; SAVE")
	must(0, os.WriteFile(unsupportedFixture, must(os.ReadFile(s.file)), 0o644))
}

// A server is a real Redis or Valkey with one connection.
type server struct {
	t          *testing.T
	conn       *servertest.Conn
	name, file string
	version    float64 // such as 7.2
}

func startServer(t *testing.T) *server { return startServerWith(t, nil) }

// startServerWith runs a server that loads a file, until the test ends.
func startServerWith(t *testing.T, file []byte) *server {
	product, version := servertest.RedisVersion(t, *serverBinary)
	dir := t.TempDir()
	s := &server{t: t, name: fmt.Sprintf("%s-%.1f", product, version), file: filepath.Join(dir, "dump.rdb"), version: version}
	if file != nil {
		must(0, os.WriteFile(s.file, file, 0o644))
	}
	// With these thresholds, collections of more than 20 elements have the general encodings.
	settings := []string{"databases 17", "hash-max-ziplist-entries 20", "zset-max-ziplist-entries 20",
		"set-max-intset-entries 20", "list-max-ziplist-size 20", "list-compress-depth 1", "stream-node-max-entries 10"}
	if version >= 6.2 {
		settings = append(settings, "sanitize-dump-payload yes")
	}
	if version >= 7 {
		settings = append(settings, "enable-debug-command yes", "maxmemory-policy allkeys-lfu")
	} else {
		settings = append(settings, "maxmemory-policy allkeys-lru")
	}
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{Program: *serverBinary, Dir: dir, Settings: settings})
	s.conn = servertest.Dial(t, address)
	return s
}

// loads returns the highest of the writer's versions that the server loads.
func (s *server) loads() int {
	switch {
	case s.version < 7:
		return plainVersion
	case s.version < 7.4 || strings.HasPrefix(s.name, "valkey"):
		return streamVersion
	}
	return fieldExpiryVersion
}

func (s *server) try(args ...any) reply.Value {
	var words []string
	for _, arg := range args {
		words = append(words, fmt.Sprint(arg))
	}
	return s.conn.Do(words...)
}

func (s *server) do(args ...any) reply.Value {
	v := s.try(args...)
	if v.IsError() {
		s.t.Fatalf("%.100q: %s", args, v.Text)
	}
	return v
}

func (s *server) text(args ...any) string { return string(s.do(args...).Text) }

// run sends commands that are separated by semicolons. It skips those that the server is too old for.
func (s *server) run(commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		var args []any
		for word := range strings.FieldsSeq(command) {
			args = append(args, word)
		}
		if v := s.try(args...); v.IsError() && !bytes.Contains(bytes.ToLower(v.Text), []byte("unknown")) {
			s.t.Fatalf("%s: %s", command, v.Text)
		}
	}
}

// later is a deadline in the year 2200.
const later = 7258118400123

// boundary is a string length for which servers disagree about the listpack encoding. See appendBackLength.
const boundary = 1<<14 - 1 - 5

// fill stores data in every encoding that the server has.
func (s *server) fill() {
	random := rand.New(rand.NewPCG(1, 1))
	noise := make([]byte, 300)
	for i := range noise {
		noise[i] = byte(random.Uint32())
	}
	short := []any{"", "a", "\x00\xff\r\n", "007", "-0", "1.5", strings.Repeat("s", 63), strings.Repeat("t", 64)}
	var integers []any
	for _, bits := range []int{0, 4, 7, 12, 15, 23, 31, 63} {
		integers = append(integers, int64(1)<<bits-1, -int64(1)<<bits, uint64(1)<<bits)
	}
	long := []any{string(noise), strings.Repeat("ab", 2047) + "c", strings.Repeat("x", 4096), strings.Repeat("y", 16384), strings.Repeat("z", 70000)}
	long = append(long, strings.Repeat("v", boundary-1), strings.Repeat("w", boundary+1))
	s.do("XADD", "boundary", "1-1", "f", strings.Repeat("b", boundary))
	all := slices.Concat(short, integers, long)
	for i, value := range slices.Concat(short[:4], integers[6:9], integers[12:15], integers[18:], long[:2]) {
		s.do("SET", fmt.Sprint("string", i), value)
	}
	s.do("SET", "", "the empty key")
	s.do("SET", 12345, "an integer key")
	s.do("SET", strings.Repeat("long key ", 20), "a compressed key")
	scores := []any{0, 1, -1, 0.1, -2.5e-300, 1e300, "inf", "-inf", 1 << 53, 4e18, 300}
	for i, elements := range [][]any{short, integers[:12], integers[12:], all} {
		var fields, members []any
		for j, element := range elements {
			fields, members = append(fields, element, elements[len(elements)-1-j]), append(members, scores[j%len(scores)], element)
		}
		s.do(append([]any{"RPUSH", fmt.Sprint("list", i)}, elements...)...)
		s.do(append([]any{"SADD", fmt.Sprint("set", i)}, elements...)...)
		s.do(append([]any{"HSET", fmt.Sprint("hash", i)}, fields...)...)
		s.do(append([]any{"ZADD", fmt.Sprint("zset", i)}, members...)...)
	}
	s.run("SADD intset32 -70000 5; SADD intset64 -5000000000 5 5000000000; PFADD sketch a b c")
	s.run("DEBUG QUICKLIST-PACKED-THRESHOLD 100")
	s.do("RPUSH", "plain-nodes", "a", string(noise), "b")

	s.run("HSET expiring-small a 1 b 2 c 3; HSET expiring-all a 1")
	s.do("HSET", "expiring-large", "a", string(noise), "b", 2, "c", 3)
	s.run(fmt.Sprintf("HPEXPIREAT expiring-small %d FIELDS 1 a; HPEXPIREAT expiring-small %d FIELDS 1 c;"+
		"HPEXPIREAT expiring-large %[2]d FIELDS 1 a; HPEXPIREAT expiring-large %[1]d FIELDS 1 b;"+
		"HPEXPIREAT expiring-all %[1]d FIELDS 1 a; PEXPIREAT string1 %[1]d; PEXPIREAT hash0 %[2]d", later, later+1<<33))

	for i, value := range all {
		id := fmt.Sprintf("%d-%d", 1+i/3*i*i*i, (3*i%9+1)*1000)
		if i%4 == 3 {
			s.do("XADD", "stream", id, value, "own names", "n", i)
		} else {
			s.do("XADD", "stream", id, "f", value, 7, i)
		}
	}
	s.run("XGROUP CREATE stream readers 0; XGROUP CREATE stream idle $; XGROUP CREATE stream middle 1-4000;" +
		"XREADGROUP GROUP readers ann COUNT 3 STREAMS stream >; XREADGROUP GROUP readers bob COUNT 2 STREAMS stream >;" +
		"XCLAIM stream readers bob 0 1-4000 RETRYCOUNT 70000; XACK stream readers 1-7000; XDEL stream 1-1000;" +
		"XGROUP CREATECONSUMER stream readers silent; XGROUP CREATE no-entries g 0 MKSTREAM;" +
		"XADD emptied 5-5 f v; XDEL emptied 5-5;" +
		"XADD far 1-18446744073709551615 f v; XADD far 2-0 f v; XADD far 18446744073709551615-18446744073709551615 f v")
	for i := range 250 {
		s.do("XADD", "blocks", fmt.Sprint(i+1, "-0"), "f", i)
	}
	s.run(fmt.Sprintf("XTRIM blocks MAXLEN 245; SELECT 15; SET string1 other; PEXPIREAT string1 %d; SELECT 0", later+1))
}

// recordKeys returns the server's description of each key.
func (s *server) recordKeys() (keys fixture) {
	for db := range Databases {
		s.do("SELECT", db)
		for _, key := range s.do("KEYS", "*").Items {
			name := string(key.Text)
			keys = append(keys, fixtureKey{db, name, s.do("DUMP", name).Text, shorten(s.describe(name))})
		}
	}
	slices.SortFunc(keys, func(a, b fixtureKey) int { return cmp.Or(a.db-b.db, cmp.Compare(a.name, b.name)) })
	return keys
}

// describe is the function [describe] for a key of the server.
func (s *server) describe(key string) string {
	typ := s.text("TYPE", key)
	var lines []string
	switch typ {
	case "string":
		lines = []string{strconv.Quote(s.text("GET", key))}
	case "list":
		lines = quoteAll(s.do("LRANGE", key, 0, -1))
	case "set":
		lines = slices.Sorted(slices.Values(quoteAll(s.do("SMEMBERS", key))))
	case "zset":
		for pair := range slices.Chunk(s.do("ZRANGE", key, 0, -1, "WITHSCORES").Items, 2) {
			lines = append(lines, fmt.Sprintf("%q %v", pair[0].Text, must(strconv.ParseFloat(string(pair[1].Text), 64))))
		}
	case "hash":
		for name, value := range fieldsOf(s.do("HGETALL", key)) {
			at := "0"
			if v := s.try("HPEXPIRETIME", key, "FIELDS", 1, name); len(v.Items) == 1 && v.Items[0].Text[0] != '-' {
				at = string(v.Items[0].Text)
			}
			lines = append(lines, fmt.Sprintf("%q %q %s", name, value.Text, at))
		}
		slices.Sort(lines)
	case "stream":
		lines = s.describeStream(key)
	}
	return fmt.Sprintf("%s until %d: %s", typ, s.deadline(key), strings.Join(lines, ", "))
}

func (s *server) deadline(key string) int64 {
	if s.version >= 7 {
		return max(must(strconv.ParseInt(s.text("PEXPIRETIME", key), 10, 64)), 0)
	}
	ttl := must(strconv.ParseInt(s.text("PTTL", key), 10, 64))
	for _, at := range []int64{later, later + 1, later + 1<<33} {
		// Older servers report only the remaining TTL, so find the known deadline that matches it. Two deadlines are a
		// millisecond apart, and the later one belongs to the only key in database 15.
		if off := at - time.Now().UnixMilli() - ttl; ttl > 0 && max(off, -off) < 60_000 && (at == later+1) == (s.text("DBSIZE") == "1") {
			return at
		}
	}
	return max(ttl, 0)
}

func (s *server) describeStream(key string) (lines []string) {
	for _, entry := range s.do("XRANGE", key, "-", "+").Items {
		lines = append(lines, fmt.Sprintf("%s %s", entry.Items[0].Text, quoteAll(entry.Items[1])))
	}
	if s.version < 6 {
		return lines // this server lacks XINFO STREAM FULL
	}
	info := fieldsOf(s.do("XINFO", "STREAM", key, "FULL", "COUNT", 0))
	lines = append(lines, fmt.Sprintf("last %s", info["last-generated-id"].Text))
	if s.version >= 7 {
		lines = append(lines, fmt.Sprintf("deleted %s added %s", info["max-deleted-entry-id"].Text, info["entries-added"].Text))
	}
	for _, v := range info["groups"].Items {
		g := fieldsOf(v)
		lines = append(lines, fmt.Sprintf("group %q at %s", g["name"].Text, g["last-delivered-id"].Text))
		if s.version >= 7 {
			lines = append(lines, "read "+cmp.Or(string(g["entries-read"].Text), "-1"))
		}
		for _, p := range g["pending"].Items {
			lines = append(lines, fmt.Sprintf("pending %s %q %s %s", p.Items[0].Text, p.Items[1].Text, p.Items[2].Text, p.Items[3].Text))
		}
		for _, v := range g["consumers"].Items {
			c := fieldsOf(v)
			lines = append(lines, fmt.Sprintf("consumer %q owns %s seen %s", c["name"].Text, c["pel-count"].Text, c["seen-time"].Text))
			if s.version >= 7.2 {
				lines = append(lines, fmt.Sprintf("active %s", c["active-time"].Text))
			}
		}
	}
	return lines
}

func quoteAll(v reply.Value) (quoted []string) {
	for _, item := range v.Items {
		quoted = append(quoted, strconv.Quote(string(item.Text)))
	}
	return quoted
}

func fieldsOf(v reply.Value) map[string]reply.Value {
	return maps.Collect(func(yield func(string, reply.Value) bool) {
		for pair := range slices.Chunk(v.Items, 2) {
			yield(string(pair[0].Text), pair[1])
		}
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
