package resp_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	kvredis "github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/store"
)

const defaultSequences = 200

var (
	firstSeed  = flag.Uint64("seed", 1, "seed of the first sequence of TestDifferential")
	sequences  = flag.Uint64("sequences", defaultSequences, "how many sequences TestDifferential draws")
	partitions = flag.Int("partitions", 0, "partitions of the node in the differential tests; by default 16 for some seeds, and 1 for the others")
)

// sequenceCount returns the value of -sequences, or a fortieth of it in a short run.
func sequenceCount() uint64 {
	if testing.Short() {
		return *sequences / 40
	}
	return *sequences
}

// notDrawn are the commands whose replies describe the server or the connection, and not the data.
// Every other row of the table is drawn.
var notDrawn = strings.Fields(`acl asking auth client cluster command config function fcall fcall_ro hello eval eval_ro evalsha evalsha_ro script
	info latency memory|stats object|freq object|idletime quit readonly readwrite reset role slowlog time wait lastsave module lolwut memory|malloc-stats
	replconf sync monitor publish spublish pubsub subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe`)

func isDrawn(r draw.Row) bool {
	return !slices.Contains(notDrawn, r.Words()[0]) && !slices.Contains(notDrawn, r.Name)
}

// notInRedis are the commands that Redis 7.0 does not have, apart from those of [newerThanRedis].
var notInRedis = strings.Fields(`cas client|capa client|no-touch client|setinfo cluster|myshardid waitaof
	sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|replicas sentinel|sentinels sentinel|slaves
	sentinel|ckquorum sentinel|config sentinel|failover sentinel|flushconfig sentinel|is-master-down-by-addr sentinel|myid
	sentinel|pending-scripts sentinel|reset sentinel|get-primary-addr-by-name sentinel|primary sentinel|primaries
	hexpire hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl`)

// newerThanRedis reports whether a data command was added after feature level 8, which completed the data commands of Redis 7.0.
func newerThanRedis(name string) bool {
	return slices.ContainsFunc(kvredis.Table(), func(c *kvredis.Command) bool { return c.Name == name && c.Level > store.MigrationLevel })
}

// withoutNewerOptions removes from a usage the options that Redis 7.0 does not have.
var withoutNewerOptions = strings.NewReplacer(" [WITHSCORE]", "", " [NOVALUES]", "", " | IFEQ value", "")

// otherInfo are the commands whose COMMAND INFO deliberately differs from Redis's.
var otherInfo = []string{
	"command|getkeys",         // takes a command without arguments
	"command|getkeysandflags", // likewise
	"zrank", "zrevrank",       // have an option
}

// TestDifferential sends the same commands to a node and to Redis 7.0, and is skipped without redis-server. Both must return the
// same replies, publish the same keyspace notifications, and hold the same data at the end. The test also fails if a command never
// succeeds, lacks an option of Redis, or has a different COMMAND INFO. This is a long run:
//
//	go test ./kv/server/resp -run Differential -timeout 0 -seed 1000 -sequences 20000
//
// Each seed draws about 200 commands on two connections from the usage strings of the command table, including malformed arguments,
// wrong types and transactions. A failing sequence is minimized and printed.
//
// Where Redis leaves a result unspecified, the comparison is looser. It ignores the order of unordered results and the page boundaries
// of scans. Random elements need only be valid, and TTLs may differ by the time between the two replies. Of OBJECT and MEMORY USAGE,
// only errors, nulls and the reply type count. Notifications are compared without "expired", and key by key with 16 partitions.
//
// The test sends no lexicographic ranges over differing scores, and no SORT BY nosort on a set. Transactions omit scans, KEYS, DBSIZE,
// SORT, random elements and lexicographic ranges. A sequence has either WATCH or SWAPDB, because the combination differs from Redis.
func TestDifferential(t *testing.T) {
	pairs := startPairs(t)
	ours, redis := dialEndpoint(t, pairs[0].ours), dialEndpoint(t, pairs[0].redis)
	defer ours.Close()
	defer redis.Close()
	ours.do("FLUSHALL") // waits for a leader
	rows := readRows(ours.do("COMMAND", "DOCS"))
	drawn := slices.DeleteFunc(slices.Clone(rows), func(r draw.Row) bool { return !isDrawn(r) })

	t.Run("table", func(t *testing.T) {
		for _, c := range kvredis.Table() {
			if newerThanRedis(c.Name) && commandInfo(redis, c.Name) != "no row" {
				t.Errorf("Redis has %s, so newerThanRedis must not exclude it from the comparison", c.Name)
			}
		}
		for _, r := range rows {
			if got, want := commandInfo(ours, r.Name), commandInfo(redis, r.Name); got != want && !slices.Contains(otherInfo, r.Name) {
				t.Errorf("%s has %s; in Redis %s", r.Name, got, want)
			}
		}
		for _, r := range drawn {
			for seed := range uint64(4) {
				ask := append([]string{"COMMAND", "GETKEYS"}, newGenerator(seed).Outline(r)...)
				if r.Name == "pfmerge" {
					ask = append(ask, "source") // without one, Redis 7.0 finds no key
				}
				if got, want := ours.do(ask...), redis.do(ask...); len(ask) > 3 && !got.equal(want, 0) {
					t.Errorf("%v: %v; in Redis %v", ask, got, want)
				}
			}
			for _, option := range options(redis.do("COMMAND", "DOCS", r.Name)) {
				if !slices.Contains(r.Tokens(), option) {
					t.Errorf("the usage of %s lacks %s, so that is never drawn", r.Name, option)
				}
			}
		}
	})

	t.Run("sequences", func(t *testing.T) {
		drawn := slices.DeleteFunc(slices.Clone(drawn), func(r draw.Row) bool { return slices.Contains(drawnApart, r.Group) })
		n := sequenceCount()
		compared, succeeded := 0, map[string]bool{}
		for seed := *firstSeed; seed < *firstSeed+n; seed++ {
			s, servers := drawSequence(seed, drawn), pairs.of(seed)
			s.scripted = seed%5 == 0
			same, d := servers.compare(t, s)
			if d != nil {
				s, d = servers.shrink(t, s, d)
				t.Fatalf("-seed %d -sequences 1 -partitions %d differs. Shrunk:\n%v%v", seed, servers.partitions, s, d)
			}
			for _, o := range same {
				compared++
				succeeded[o.step.row] = succeeded[o.step.row] || o.reply.succeeded()
			}
		}
		t.Logf("%d replies to %d commands were the same", compared, len(drawn))
		for _, r := range drawn {
			if n >= defaultSequences && !succeeded[r.Name] {
				t.Errorf("%s never had a reply but an error, a null or an empty one", r.Name)
			}
		}
	})
}

// TestDifferentialRedis8 draws the commands that Redis 7.0 lacks. Redis 8 words many errors differently.
func TestDifferentialRedis8(t *testing.T) {
	program := cmp.Or(os.Getenv("UNDERSTUDY_TEST_REDIS8"), "redis-server")
	if _, version := servertest.RedisVersion(t, program); version != 8.8 {
		t.Skipf("needs Redis 8.8 as redis-server or in UNDERSTUDY_TEST_REDIS8, and found %.1f", version)
	}
	redis, _ := servertest.StartRedis(t, servertest.RedisConfig{Program: program, Settings: comparableSettings})
	pairs := pairWith(t, redis)
	docs := dialEndpoint(t, pairs[0].ours).do("COMMAND", "DOCS").fields()
	var rows []draw.Row
	for name := range strings.FieldsSeq("set delex msetex hsetex hgetex hgetdel hgetall hpersist") {
		doc := docs[name].fields()
		rows = append(rows, draw.Row{Name: name, Group: doc["group"].text, Usage: doc["arguments"].items[0].fields()["name"].text})
	}
	n, succeeded := (sequenceCount()+4)/5, map[string]int{} // there are far fewer commands than in TestDifferential
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		s, servers := drawSequence(seed, rows), pairs.of(seed)
		s.anyError = true
		s.steps = slices.DeleteFunc(s.steps, func(step drawnStep) bool {
			// For a deadline in the past, our SET sends the keyspace events of Redis 7.4. Redis 8.8 omits most of them.
			if step.row == "set" && (step.has("EXAT") || step.has("PXAT")) {
				return true
			}
			// Like Valkey, we reject a SET with two conditions, whatever their order.
			return step.expires || (step.has("IFEQ") && (step.has("NX") || step.has("XX")))
		})
		same, d := servers.compare(t, s)
		if d != nil {
			s, d = servers.shrink(t, s, d)
			t.Fatalf("-seed %d -sequences 1 -partitions %d differs. Shrunk:\n%v%v", seed, servers.partitions, s, d)
		}
		for _, o := range same {
			if o.reply.succeeded() {
				succeeded[o.step.row]++
			}
		}
	}
	for _, r := range rows {
		t.Logf("%s succeeded %d times", r.Name, succeeded[r.Name])
		if sequenceCount() >= defaultSequences && succeeded[r.Name] == 0 {
			t.Errorf("%s never had a reply but an error, a null or an empty one", r.Name)
		}
	}
}

// comparableSettings remove the differences that depend on how Redis is configured.
var comparableSettings = []string{
	"hz 500", // blocking commands time out at the next tick
	// Redis stores a score of -0 as 0, as we do, only in this encoding.
	"zset-max-listpack-entries 10000", "zset-max-listpack-value 100000000",
	// Our small hashes keep their order, however long their values are.
	"hash-max-listpack-entries 512", "hash-max-listpack-value 100000000",
}

// startRedis runs Redis until the test ends, or skips the test. It accepts version 7.0, and others such as "7.4".
func startRedis(t *testing.T, others ...string) string { return startRedisWith(t, nil, others...) }

// startRedisWith is startRedis with further settings.
func startRedisWith(t *testing.T, settings []string, others ...string) string {
	if _, version := servertest.RedisVersion(t, "redis-server"); !slices.Contains(append(others, "7.0"), fmt.Sprintf("%.1f", version)) {
		t.Skipf("needs redis-server 7.0, and found %.1f", version)
	}
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{Settings: slices.Concat(comparableSettings, settings)})
	return address
}

// startNode runs a cluster of one node.
func startNode(t *testing.T, partitions int) string {
	return startLocal(t, 1, partitions).RedisAddrs()[0]
}

// readRows parses our reply to COMMAND DOCS, and returns the commands that Redis also has.
func readRows(docs respValue) (rows []draw.Row) {
	commands := docs.fields()
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		doc := commands[name].fields()
		if subcommands, ok := doc["subcommands"]; ok {
			rows = append(rows, readRows(subcommands)...)
		} else if !slices.Contains(notInRedis, name) && !newerThanRedis(name) {
			row := draw.Row{Name: name, Group: doc["group"].text}
			if arguments, ok := doc["arguments"]; ok {
				row.Usage = withoutNewerOptions.Replace(arguments.items[0].fields()["name"].text)
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// routingFlags are the flags by which libraries decide where to send a command, and whether to retry it.
var routingFlags = []string{"write", "readonly", "denyoom", "fast", "blocking", "movablekeys"}

func commandInfo(e *endpoint, name string) string {
	info := e.do("COMMAND", "INFO", name).items[0].items
	if info == nil {
		return "no row"
	}
	flags := slices.DeleteFunc(info[2].items, func(v respValue) bool { return !slices.Contains(routingFlags, v.text) })
	return fmt.Sprintf("arity %v, flags %v, keys %v", info[1], sortGroups(flags, 1), info[3:6])
}

// options returns the keywords in Redis's reply to COMMAND DOCS.
func options(docs respValue) (words []string) {
	for i, item := range docs.items {
		if item.text == "token" {
			words = append(words, docs.items[i+1].text)
		}
		words = append(words, options(item)...)
	}
	return words
}

type serverPair struct {
	ours, redis string
	otherNodes  []string // further nodes of our cluster, which get some of the connections
	partitions  int
}

// serverPairs are a node with 1 partition and a node with 16, each paired with the same Redis. No drawn key has a hash
// tag, so nearly all pipelines, transactions and commands with several keys span the partitions of the second node.
type serverPairs []serverPair

// startPairs starts Redis and the nodes. The versions are passed to [startRedis].
func startPairs(t *testing.T, versions ...string) serverPairs {
	return pairWith(t, startRedis(t, versions...))
}

func pairWith(t *testing.T, redis string) (pairs serverPairs) {
	counts := []int{1, 16}
	if *partitions != 0 {
		counts = []int{*partitions}
	}
	for _, n := range counts {
		pairs = append(pairs, serverPair{ours: startNode(t, n), redis: redis, partitions: n})
	}
	return pairs
}

// of selects the pair for a seed. Two seeds in seven get the last pair. Seven is coprime to the periods of the other
// choices that depend on the seed.
func (p serverPairs) of(seed uint64) serverPair {
	if seed%7 == 1 || seed%7 == 5 {
		return p[len(p)-1]
	}
	return p[0]
}

// A difference is the first step to which the servers reply differently.
type difference struct{ ours, redis observation }

func (d *difference) String() string {
	return fmt.Sprintf("at    %v\nours  %.1000v\nRedis %.1000v", d.redis.step, d.ours.reply, d.redis.reply)
}

// compare plays a sequence on both servers, and returns the replies before the first difference.
func (p serverPair) compare(t *testing.T, s sequence) ([]observation, *difference) {
	began := time.Now()
	eventsByKey := p.partitions > 1 || s.concurrent
	ours := play(t, append([]string{p.ours}, p.otherNodes...), s, eventsByKey)
	redis := play(t, []string{p.redis}, s, eventsByKey)
	elapsed := time.Since(began)
	for i := range redis { // if the lengths differ, an earlier reply to KEYS differs too
		if s.anyError {
			ours[i].reply, redis[i].reply = withoutErrorTexts(ours[i].reply), withoutErrorTexts(redis[i].reply)
		}
		if !ours[i].reply.equal(redis[i].reply, elapsed) {
			return redis[:i], &difference{ours[i], redis[i]}
		}
	}
	return redis, nil
}

func withoutErrorTexts(v respValue) respValue {
	if v.kind == '-' {
		v.text = ""
	}
	for i := range v.items {
		v.items[i] = withoutErrorTexts(v.items[i])
	}
	return v
}

// shrink minimizes a sequence on which the servers differ. It first removes steps, and then elements from the commands
// that fill collections.
func (p serverPair) shrink(t *testing.T, s sequence, d *difference) (sequence, *difference) {
	t.Logf("shrinking a sequence that differs\n%v", d)
	differs := func(steps []drawnStep) bool {
		candidate := s
		candidate.steps = steps
		_, found := p.compare(t, candidate)
		if found != nil {
			s, d = candidate, found
		}
		return found != nil
	}
	removeRuns(s.steps, differs)
	for i, step := range s.steps {
		if step.fills {
			removeRuns(step.args[2:], func(elements []string) bool {
				steps := slices.Clone(s.steps)
				steps[i].args = slices.Concat(step.args[:2], elements)
				return differs(steps)
			})
		}
	}
	return s, d
}

// removeRuns tries to remove ever shorter ranges from a list, and keeps each removal for which accept returns true. The
// range lengths are powers of two, so that field-value pairs stay together.
func removeRuns[T any](list []T, accept func([]T) bool) {
	for n := 256; n > 0; n /= 2 {
		for end := len(list); end >= n; end -= n {
			if shorter := slices.Concat(list[:end-n], list[end:]); accept(shorter) {
				list = shorter
			}
		}
	}
}
