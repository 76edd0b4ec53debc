package resp_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// onStandalonePorts runs a test with two connections to one node, with one partition and with sixteen.
// These tests run in parallel, because they spend most of their time waiting for the node to start.
func onStandalonePorts(t *testing.T, test func(t *testing.T, a, b *endpoint)) {
	t.Parallel()
	for _, partitions := range []int{1, 16} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			address := startLocal(t, 1, partitions).StandaloneAddrs()[0]
			test(t, dialEndpoint(t, address), dialEndpoint(t, address))
		})
	}
}

func TestSmallCollectionsHaveTheOrderOfRedis(t *testing.T) {
	onStandalonePorts(t, func(t *testing.T, e, _ *endpoint) {
		const fields, members = `[$"z" $"m" $"b" $"a"]`, `[$"-7" $"2" $"10" $"300"]`
		e.expect("HSET h z 1 a 1 m 1 b 1", "4", "HDEL h a", "1", "HSET h a 2 z 2", "1", "HEXPIRE h 100 FIELDS 1 m", "1",
			"HKEYS h", fields, "HSCAN h 0 NOVALUES", fields, "RENAME h other", "OK", "HKEYS other", fields,
			"SADD s 10 300 -7 2", "4", "SMEMBERS s", members, "SSCAN s 0", members, "SUNION s absent", members)
		e.do("RESTORE", "copy", "0", e.do("DUMP", "other").text)
		e.expect("HKEYS copy", fields)
	})
}

func TestScanFillsItsCount(t *testing.T) {
	onStandalonePorts(t, func(t *testing.T, e, _ *endpoint) {
		e.do("EVAL", "for i = 1, 100 do redis.call('set', i, i) end", "0")
		for count, want := range map[string]int{"30": 30, "1000": 100} {
			plain := e.do("SCAN", "0", "COUNT", count)
			e.expect("MULTI", "OK", "SCAN 0 COUNT "+count, "QUEUED")
			for _, page := range []respValue{plain, e.do("EXEC").items[0]} {
				if cursor, keys := page.items[0].text, len(page.items[1].items); keys != want || (cursor == "0") != (want == 100) {
					t.Errorf("COUNT %s returned %d keys and the cursor %s", count, keys, cursor)
				}
			}
		}
	})
}

func TestATransactionSeesItsOwnKeys(t *testing.T) {
	onStandalonePorts(t, func(_ *testing.T, e, _ *endpoint) {
		e.expect("MULTI", "OK", "RANDOMKEY", "QUEUED", "SET a 1", "QUEUED", "KEYS *", "QUEUED", "RANDOMKEY", "QUEUED",
			"INFO cluster", "QUEUED", "EXEC", `+"OK" *[$"a"] $"a" $"# Cluster`)
	})
}

func TestSortPatternsNeedAccessToAllKeys(t *testing.T) {
	onStandalonePorts(t, func(_ *testing.T, e, other *endpoint) {
		e.expect("RPUSH list 1 2", "2", "MSET secret1 9 secret2 8", "OK",
			"ACL SETUSER narrow on >p ~list +@all", "OK", "ACL SETUSER sorter on >p ~* +sort +multi +exec +randomkey", "OK")
		other.expect("AUTH narrow p", "OK", "SORT list GET secret*", "denied",
			"EVAL return(redis.call('sort','list','by','secret*')) 0", "denied",
			"AUTH sorter p", "OK", "SORT list BY secret* GET # GET secret*", `[$"2" $"8" $"1" $"9"]`,
			"MULTI", "OK", "RANDOMKEY", "QUEUED", "EXEC", `*[$"`)
	})
}

func TestScriptsFormatNumbersAndCountSubscribers(t *testing.T) {
	onStandalonePorts(t, func(_ *testing.T, e, subscriber *endpoint) {
		for number := range strings.FieldsSeq(`0.1 1000000000000000 4000000000000000000 5e+18 12345678901234567000
			1.2345678901234568e+24 0.000001 1e-7 1.5e-6 0.00123456789 1.23456789e-4 1.2345123456789e+4 12345.123456`) {
			e.expect("EVAL return(redis.call('echo',"+number+")) 0", strconv.Quote(number))
		}
		subscriber.expect("SUBSCRIBE news", "subscribe")
		const script = "EVAL redis.call('mset','a',1,'b',1)return(redis.call('pubsub','numsub','news','other')) 0"
		e.expect(script, `[$"news" :"1" $"other" :"0"]`, "EVAL return(redis.call('info')) 0", "role:master")
	})
}

func TestNoLoopHidesOnlyOwnWrites(t *testing.T) {
	onStandalonePorts(t, func(t *testing.T, e, other *endpoint) {
		e.do("HELLO", "3")
		for _, mode := range []string{"", "BCAST"} {
			e.expect("CLIENT TRACKING OFF", "OK", "CLIENT TRACKING ON NOLOOP "+mode, "OK", "MGET {a}own b a l", "*[",
				"LPUSH l x", "1", "LPOP l", "x",
				"SET {a}own 1", "OK", "MSET {a}own 2 b 2 a 2", "OK", "EVAL return(redis.call('incr','{a}own')) 0", "3")
			other.expect("SET a 5", "OK")
			if push := e.next().String(); !strings.Contains(push, `[$"a"]`) {
				t.Errorf("mode %q: got %s, want the invalidation of the other client's write", mode, push)
			}
		}
	})
}

func TestMonitorShowsTheCallsOfScripts(t *testing.T) {
	onStandalonePorts(t, func(t *testing.T, e, monitor *endpoint) {
		monitor.expect("MONITOR", "OK")
		e.do("EVAL", "redis.call('incr', 'a') redis.call('select', 2) redis.call('get', 'b')", "0")
		e.do("PING")
		for _, want := range []string{`"EVAL"`, `[0 lua] "incr" "a"`, `"select"`, `[2 lua] "get" "b"`, `"PING"`} {
			if line := monitor.next().text; !strings.Contains(line, want) {
				t.Fatalf("got %s, want %s", line, want)
			}
		}
	})
}

func TestClientPauseDelaysWrites(t *testing.T) {
	onStandalonePorts(t, func(t *testing.T, e, writer *endpoint) {
		e.expect("CLIENT PAUSE 600000 WRITE", "OK")
		writer.Send("INCR", "n")
		time.Sleep(50 * time.Millisecond)
		e.expect("EXISTS n", "0", "CLIENT UNPAUSE", "OK")
		writer.next()
		e.expect("CLIENT PAUSE 10", "OK", "INCR n", "2")
	})
}

func TestStatisticsOfCommandsAndErrors(t *testing.T) {
	servertest.SkipIfShort(t, "waits for the node to count an expired key")
	onStandalonePorts(t, func(t *testing.T, e, _ *endpoint) {
		e.expect("LPUSH l x", "1", "SET a 1", "OK", "GET a", "1", "GET l", "WRONGTYPE", "GET", "ERR", "PEXPIRE a 20", "1",
			"INFO commandstats", "cmdstat_get:calls=2,", "INFO all", "rejected_calls=1,failed_calls=1",
			"INFO", "errorstat_WRONGTYPE:count=1", "INFO stats", "total_error_replies:2")
		servertest.Await(t, "the key to expire", func() bool { return strings.Contains(e.do("INFO").text, "expired_keys:1") })
		e.expect("CONFIG RESETSTAT", "OK", "INFO stats", `expired_keys:0\r\ntotal_error_replies:0`)
	})
}

// A round may depend on only 50,000 replies, so MSETEX and MSETNX must not ask for each key.
func TestConditionalMsetsTakeManyKeys(t *testing.T) {
	const keys = 50_001
	var pairs strings.Builder
	for i := range keys {
		fmt.Fprintf(&pairs, " %d v", i)
	}
	msetex := fmt.Sprint("MSETEX ", keys, pairs.String())
	onStandalonePorts(t, func(_ *testing.T, e, _ *endpoint) {
		e.expect(msetex+" NX EXAT 7258118400", "1", "EXPIRETIME 50000", "7258118400", msetex+" XX", "1", "DEL 7", "1", msetex+" XX", "0")
		e.expect("MSETNX"+pairs.String(), "0", "FLUSHALL", "OK", "MSETNX"+pairs.String(), "1")
	})
}

func TestListsOfNamesLimitTheirPatterns(t *testing.T) {
	longest := strings.Repeat("*", 1024)
	onStandalonePorts(t, func(_ *testing.T, e, _ *endpoint) {
		e.expect("FUNCTION LIST LIBRARYNAME "+longest, `*""`, "FUNCTION LIST LIBRARYNAME *"+longest, "exceeds the limit of 1024",
			"COMMAND LIST FILTERBY PATTERN "+longest, "msetex", "COMMAND LIST FILTERBY PATTERN *"+longest, "exceeds the limit of 1024")
	})
}

func TestCommandsOfRedis8(t *testing.T) {
	onStandalonePorts(t, func(_ *testing.T, e, _ *endpoint) {
		e.expect("MSETEX 2 a 1 b 2 XX", "0", "MSETEX 2 a 1 b 2 NX EXAT 7258118400", "1", "MSETEX 2 c 3 b 4 NX", "0",
			"MSETEX 2 c 3 b 4 KEEPTTL", "1", "EXPIRETIME b", "7258118400", "TTL c", "-1", "MSETEX 3 a 1", "key-value pairs",
			"SET a 5 IFEQ 0 GET", "1", "SET a 6 IFEQ 1", "OK", "SET a 7 IFEQ 6 NX", "syntax",
			"DELEX a IFNE 6", "0", "DELEX a IFEQ 6", "1", "DELIFEQ b 0", "0", "DELIFEQ b 4", "1", "KEYS *", `[$"c"]`,
			"HSETEX h FXX FIELDS 1 f 1", "0", "HSETEX h EXAT 7258118400 FIELDS 2 f 1 g 2", "1", "HGETEX h PERSIST FIELDS 1 g", "2",
			"HEXPIRETIME h FIELDS 2 f g", `[:"7258118400" :"-1"]`, "DELIFEQ h 1", "WRONGTYPE",
			"HGETEX h PXAT 1 FIELDS 1 f", "1", "HGETDEL h FIELDS 1 g", "2", "EXISTS h", "0")
	})
}
