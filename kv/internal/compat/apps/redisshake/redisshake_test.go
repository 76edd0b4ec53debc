// Package redisshake_test runs the commands and the configuration of docs/operate/back-to-redis.md against three server
// processes and a Redis. A client writes all types during the copy, with 1 and 16 partitions, and half of the runs kill a leader.
// It needs RedisShake 4.2.0, Redis 8, and Redis 7.0 as redis-server:
//
//	make redisshake SHAKE=/path/to/redis-shake REDIS8=/path/to/redis-server
//
// On two busy AMD EPYC cores, with 256-byte values and 750 commands per second, the writers stopped for 1.0 to 3.8 s with 20,000
// keys (nine runs), and for 3.1 s with a million keys (one run, -keys 1000000). The stop is measured from the last write to the
// reply of BGSAVE. It depends on the number of streams and of changed keys, and hardly on the amount of data. Copying the million
// keys took 151 s, and comparing them took 72 s.
package redisshake_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

var (
	program = flag.String("program", root+"/bin/understudy", "path of the understudy binary")
	shake   = flag.String("shake", "", "path of RedisShake 4.2.0")
	redis7  = flag.String("redis7", "redis-server", "path of Redis 7.0")
	redis8  = flag.String("redis8", "", "path of Redis 8")
	keys    = flag.Int("keys", 20_000, "number of strings that the cluster holds besides the keys of the load")
)

func TestMove(t *testing.T) {
	for _, c := range []struct {
		redis, program, partitions string
		kill                       bool
	}{
		{"7", *redis7, "1", false},
		{"7", *redis7, "16", true},
		{"8", *redis8, "1", true},
		{"8", *redis8, "16", false},
	} {
		t.Run(fmt.Sprintf("redis=%s,partitions=%s,kill=%t", c.redis, c.partitions, c.kill), func(t *testing.T) {
			moveUnderLoad(t, newMove(t, c.program, c.partitions), c.redis == "8", c.kill)
		})
	}
}

func moveUnderLoad(t *testing.T, m *move, fieldTTLs, kill bool) {
	fill(t, m.source, *keys)
	l := newLoad(t, m.used.Standalone, fieldTTLs)
	l.run([]int{0, 1}, after(time.Second))

	began, commands := time.Now(), l.commands
	m.expect(startCopy, 0)
	databases := []int{0, 1, 5}
	copied := func(count int) func() bool {
		return func() bool {
			if output := m.shakeOutput(); strings.Contains(output, "ERR") {
				t.Fatalf("RedisShake failed:\n%.3000s", output)
			}
			size, err := strconv.Atoi(do(t, m.target, "DBSIZE"))
			check(t, err)
			return size >= count
		}
	}
	if kill {
		l.run(databases, copied(1))
		t.Logf("killing the leader after %s keys", do(t, m.target, "DBSIZE"))
		check(t, m.leader.Process.Kill())
	}
	l.run(databases, copied(*keys))
	copyTime := time.Since(began)
	l.run(databases, after(3*time.Second))
	m.expect(awaitScan, 0)

	var stop atomic.Bool
	var writers sync.WaitGroup
	writers.Go(func() { l.run(databases, stop.Load) })
	defer writers.Wait()
	defer stop.Store(true)
	var stopped time.Time
	m.stopWriters = func() {
		leaveWorkForFinish(t, m)
		stop.Store(true)
		writers.Wait()
		stopped = time.Now()
	}
	output := m.expect(switchOver, 0, "The copy is complete", "Background saving started")
	rate := float64(l.commands-commands) / stopped.Sub(began).Seconds()
	t.Logf("copied in %.1f s under %.0f commands per second; the writers stopped for %.2f s\n%s",
		copyTime.Seconds(), rate, time.Since(stopped).Seconds(), output)
	if got := do(t, m.target, "INCR", "rounds"); got != strconv.Itoa(l.rounds+1) {
		t.Errorf("the first INCR in Redis returned %s, want %d", got, l.rounds+1)
	}
	m.fetchSnapshot()
	began = time.Now()
	output = m.expect(verify, 0, " 0 differences")
	t.Logf("verified in %.1f s: %s", time.Since(began).Seconds(), regexp.MustCompile(`\d+ keys compared`).FindString(output))
}

// leaveWorkForFinish makes changes that RedisShake misses, and that finish.sh can learn of only from notifications.
func leaveWorkForFinish(t *testing.T, m *move) {
	doAll(t, m.source, "XADD jobs 1-1 f v", "XADD jobs 1-2 f v", "XGROUP CREATE jobs g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS jobs >")
	m.awaitCopy()
	doAll(t, m.source, "XACK jobs g 1-1", "XREADGROUP GROUP g c STREAMS jobs >")
	for i, key := range oddKeys {
		do(t, m.source, "RENAME", key, fmt.Sprint("odd:", i))
	}
}

// awaitCopy writes a key and waits until Redis has it, and so all earlier writes of its partition.
func (m *move) awaitCopy() {
	now := time.Now().String()
	do(m.t, m.source, "SET", "copied", now)
	servertest.Await(m.t, "RedisShake to copy a key", func() bool { return do(m.t, m.target, "GET", "copied") == now })
}

// following returns a move of one partition whose scan has ended.
func following(t *testing.T, redisProgram string, commands ...string) *move {
	m := newMove(t, redisProgram, "1")
	doAll(t, m.source, commands...)
	m.expect(startCopy, 0)
	m.expect(awaitScan, 0)
	m.awaitCopy()
	return m
}

func TestComparisonFindsDifferences(t *testing.T) {
	m := following(t, *redis8, "MSET missing v string v type v gained v", "SET lost v EX 3600", "SET shorter v EX 3600",
		"RPUSH list a b", "SADD set a b", "ZADD zset 1 a", "HSET hash f v", "HSET fields f v", "HEXPIRE fields 3600 FIELDS 1 f",
		"XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >")
	m.expect(switchOver, 0)
	m.fetchSnapshot()
	m.expect(verify, 0, "13 keys compared, 0 differences")

	doAll(t, m.target, "DEL missing type", "RPUSH type v", "SET string w", "EXPIRE gained 3600", "PERSIST lost", "EXPIRE shorter 3000",
		"LMOVE list list LEFT RIGHT", "SADD set c", "ZADD zset 1.5 a", "HSET hash f w", "HPERSIST fields FIELDS 1 f", "XACK stream g 1-1",
		"SELECT 15", "SET extra\x1b v", "SAVE")
	m.fetchSnapshot()
	want := []string{`missing in Redis: database 0, key "missing"`, `extra in Redis: database 15, key "extra\x1b"`, " 13 differences"}
	for _, key := range []string{"gained", "lost", "shorter"} {
		want = append(want, fmt.Sprintf("different TTL: database 0, key %q", key))
	}
	for _, key := range []string{"type", "string", "list", "set", "zset", "hash", "fields", "stream"} {
		want = append(want, fmt.Sprintf("different value: database 0, key %q", key))
	}
	m.expect(verify, 1, want...)

	check(t, os.Truncate(filepath.Join(m.dir, "redis.rdb"), 100))
	m.expect(verify, 2, "cannot load redis.rdb")
}

// TestLimits checks the page's limits that TestMove does not meet.
func TestLimits(t *testing.T) {
	t.Run("changes without a copy", func(t *testing.T) {
		m := following(t, *redis7, "MSET renamed v moved v expired v", "XADD s 1-1 f v", "XGROUP CREATE s g 0",
			"XREADGROUP GROUP g c STREAMS s >", "SELECT 2", "SET flushed v", "SELECT 0")
		doAll(t, m.source, "RENAME renamed new", "MOVE moved 1", "PEXPIRE expired 1", "XACK s g 1-1", "SELECT 2", "FLUSHDB", "SELECT 0")
		m.awaitCopy()
		m.target.Expect("EXISTS renamed moved", ":2\r\n")
		m.target.Expect("XACK s g 1-1", ":1\r\n")
		m.expect(switchOver, 0, "database 2: 1 leftover keys deleted")
		m.fetchSnapshot()
		m.expect(verify, 0, " 0 differences")
	})
	t.Run("SWAPDB", func(t *testing.T) {
		m := following(t, *redis7, "SELECT 1", "SET k one", "SELECT 2", "SET k two", "SELECT 0")
		doAll(t, m.source, "SWAPDB 1 2")
		m.expect(switchOver, 0)
		m.fetchSnapshot()
		m.expect(verify, 1, `different value: database 1, key "k"`)
	})
	t.Run("lost subscription of finish.sh", func(t *testing.T) {
		m := following(t, *redis7, "SET k v")
		m.env = append(m.env, "TIMEOUT=3")
		m.stopWriters = func() {
			recorder := regexp.MustCompile(`(?m)^id=(\d+) .* psub=12 `).FindStringSubmatch(do(t, m.source, "CLIENT", "LIST"))
			if recorder == nil {
				t.Fatal("finish.sh has no subscription")
			}
			doAll(t, m.source, "CLIENT KILL ID "+recorder[1], "RENAME k new")
		}
		m.expect(switchOver, 1, "the subscription may have been disconnected")
	})
	t.Run("missing password", func(t *testing.T) {
		m := following(t, *redis7)
		doAll(t, m.target, "CONFIG SET requirepass secret")
		m.expect(switchOver, 1, "NOAUTH")
	})
	t.Run("database 12", func(t *testing.T) {
		m := following(t, *redis7, "SELECT 12", "SET k v", "SELECT 0")
		m.expect(switchOver, 1, "database 12: Redis lacks 1 keys")
		second := `mkdir second; cd second; sed 's/^dbs.*/dbs = [12]/; s/^ksn.*/ksn = false/' ../shake.toml >shake.toml; redis-shake shake.toml`
		if output, code := m.shell(second); code != 0 {
			t.Fatalf("the second RedisShake exited with %d:\n%s", code, output)
		}
		m.expect(switchOver, 0, "database 12: 0 leftover keys deleted")
	})
	t.Run("field TTL in Redis 7.0", func(t *testing.T) {
		m := following(t, *redis7)
		doAll(t, m.source, "HSET h f v", "HEXPIRE h 3600 FIELDS 1 f")
		m.env = append(m.env, "TIMEOUT=2")
		m.expect(switchOver, 1, "waiting for RedisShake to catch up")
		if output := m.shakeOutput(); !strings.Contains(output, "DUMP payload version or checksum are wrong") {
			t.Errorf("RedisShake did not report the hash:\n%s", output)
		}
	})
	t.Run("lost connection", func(t *testing.T) {
		m := following(t, *redis7, "SET k v")
		m.source.Expect("CLIENT KILL TYPE pubsub", ":1\r\n")
		doAll(t, m.target, "SET new v")
		m.env = append(m.env, "TIMEOUT=2")
		m.expect(switchOver, 1, "waiting for RedisShake to catch up")
		m.target.Expect("EXISTS new", ":1\r\n")

		m.env = append(m.env, "TIMEOUT=60")
		doAll(t, m.source, "SET k w")
		doAll(t, m.target, "FLUSHALL")
		for _, step := range []int{startCopy, awaitScan, switchOver} {
			m.expect(step, 0)
		}
		m.fetchSnapshot()
		m.expect(verify, 0, "2 keys compared, 0 differences")
	})
}
