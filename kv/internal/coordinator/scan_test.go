package coordinator_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// fill stores the keys k:1 to k:n.
func (w *world) fill(n int) {
	w.t.Helper()
	w.do(fmt.Sprintf("lua for i = 1, %d do redis.call('set', 'k:' .. i, 1) end return 1", n), "[1]")
}

// scanLoop is a script that runs a statement for each key of a scan, and returns the number of keys.
func scanLoop(options, statement string) string {
	return fmt.Sprintf(`lua local cursor, n = '0', 0
		repeat
		  local page = redis.call('scan', cursor %s)
		  cursor = tostring(tonumber(page[1]))
		  for _, key in ipairs(page[2]) do n = n + 1 %s end
		until cursor == '0'
		return n`, options, statement)
}

func TestScanInScriptNeedsFewRequests(t *testing.T) {
	w := newWorld(t)
	w.fill(4000)
	cost := w.measure()
	w.do(scanLoop("", ""), "[4000]")
	if cost.tries > 50 || cost.attempts > 1 {
		t.Errorf("400 pages took %+v", *cost)
	}
}

func TestScanInScriptSeesItsWrites(t *testing.T) {
	for _, test := range [][2]string{
		{scanLoop(", 'match', 'k:1*', 'count', 3", ""), "[111]"},
		{scanLoop(", 'type', 'list'", ""), "[0]"},
		{scanLoop("", "redis.call('del', key)"), "[300]"},
		{scanLoop(", 'count', 1", "assert(redis.call('del', key) == 1) redis.call('del', 'k:' .. 301 - key:sub(3))"), "[150]"},
		{"lua redis.call('select', 1) for i = 1, 50 do redis.call('set', i, 1) end " + scanLoop("", "redis.call('del', key)")[4:], "[50]"},
		{`lua local n = 0
		  repeat
		    local keys = redis.call('scan', 0, 'count', 1)[2]
		    if keys[1] then n = n + redis.call('del', keys[1]) end
		  until not keys[1]
		  return n`, "[300]"},
		{"lua local n = 0 while redis.call('dbsize') < 400 do n = n + 1 redis.call('set', n, 1) end return n", "[100]"},
		{"lua redis.call('flushdb') redis.call('mset', 'a', 1, 'b', 2) return redis.call('del', unpack(redis.call('keys', '*')))", "[2]"},
	} {
		w := newWorld(t)
		w.fill(300)
		cost := w.measure()
		w.do(test[0], test[1])
		if cost.attempts > 1 {
			t.Errorf("%s took %d attempts", test[0], cost.attempts)
		}
	}
}

// pageInScript returns one page of a scan.
func (w *world) pageInScript(cursor uint64) (next uint64, keys []string) {
	c := w.start(fmt.Sprintf("lua return redis.call('scan', '%d', 'count', 1)", cursor))[0]
	w.RunUntil(func() bool { return c.reply != "" }, time.Minute)
	words := strings.Fields(strings.Trim(c.reply, "[]"))
	next, err := strconv.ParseUint(words[0], 10, 64)
	if err != nil {
		w.t.Fatal(c.reply)
	}
	return next, words[1:]
}

// pageOutside returns one page of a scan, as the Redis port does.
func (w *world) pageOutside(cursor uint64) (next uint64, keys []string) {
	const partitions = 4
	partition, position := store.ParseScanCursor(cursor, partitions)
	done := false
	c := &router.Call{Ops: []store.Op{{Kind: store.Scan, Cursor: position, Limit: 1}}, Partition: partition, Done: func(*router.Call) { done = true }}
	w.Send(client, router.Submit{Calls: []*router.Call{c}})
	w.RunUntil(func() bool { return done }, time.Minute)
	if c.Err != nil {
		w.t.Fatal(c.Err)
	}
	for _, key := range c.Results[0].Keys {
		keys = append(keys, string(key))
	}
	if c.Results[0].Next == nil {
		return uint64(partition+1) % partitions, keys
	}
	return store.ScanCursor(partition, partitions, c.Results[0].Next), keys
}

func TestCursorIsValidEverywhere(t *testing.T) {
	const keys = 40
	w := newWorld(t)
	w.fill(keys)
	seen := map[string]int{}
	for page, cursor := 0, uint64(0); page == 0 || cursor != 0; page++ {
		var found []string
		if page%3 == 2 {
			cursor, found = w.pageOutside(cursor)
		} else {
			cursor, found = w.pageInScript(cursor)
		}
		for _, key := range found {
			if seen[key]++; seen[key] > 1 {
				t.Fatalf("page %d repeats %s", page, key)
			}
		}
		if page == keys/2+1 { // the next coordinator knows nothing of this scan
			w.Crash(1)
			w.Run(3 * time.Second)
		}
	}
	if len(seen) != keys {
		t.Errorf("found %d of %d keys", len(seen), keys)
	}
}

func TestScanAcrossCallsContinuesAtDeletedKey(t *testing.T) {
	w := newWorld(t)
	w.do("MSET {a}1 x {a}2 x {a}3 x", "[OK]")
	cursor, _ := w.pageInScript(0)
	w.do("DEL {a}2", "[1]")
	if _, keys := w.pageInScript(cursor); fmt.Sprint(keys) != "[{a}3]" {
		t.Errorf("the second page is %v", keys)
	}
}

func TestScanOfOneHashTagAvoidsOtherPartitions(t *testing.T) {
	w := newWorld(t)
	w.do("MSET {c}1 x {c}2 x", "[OK]")
	w.Crash(4)
	w.Crash(5)
	w.do("lua redis.call('set', 'b', 1) return {redis.call('keys', '{c}*'), redis.call('scan', 0, 'match', '{c}*')}", "[{c}1 {c}2 0 {c}1 {c}2]")
}
