package redis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
)

func TestScanReturnsWhatStays(t *testing.T) {
	r := largeReplica(t, 1000, 0)
	seen, pages := map[string]int{}, 0
	for cursor := "0"; pages == 0 || cursor != "0"; pages++ {
		words := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(r.do("SSCAN set " + cursor)))
		cursor = words[0]
		for _, member := range words[1:] {
			seen[member]++
		}
		r.do(fmt.Sprint("SADD set new", pages))
		r.do("SREM set " + words[len(words)-1])
	}
	for i := range 1000 {
		if n := seen[fmt.Sprint(i)]; n != 1 || pages < 100 {
			t.Fatalf("%d was returned %d times in %d pages", i, n, pages)
		}
	}
}

func TestScanReturnsAnOrderedCollectionWhole(t *testing.T) {
	if testing.Short() {
		t.Skip("short: scans at every size up to 513 elements")
	}
	r := newReplica(t)
	for i := range 513 {
		r.do(fmt.Sprint("SADD set ", -i))
		r.do(fmt.Sprintf("HSET hash %064d %064d", -i, i))
		for scan, all := range map[string]string{"SSCAN set 0": "SMEMBERS set", "HSCAN hash 0 NOVALUES": "HKEYS hash"} {
			if isWhole := r.do(scan) == "[0 "+r.do(all)+"]"; isWhole != (i < 512) {
				t.Fatalf("%s returned all %d elements in order: %t", scan, i+1, isWhole)
			}
		}
	}
}

func TestRandomPicksAreFair(t *testing.T) {
	for command, outcomes := range map[string]int{
		"SRANDMEMBER s": 4, "SRANDMEMBER s 3": 4 * 3 * 2, "SRANDMEMBER s -2": 4 * 4, "SPOP s": 4, "SPOP s 2": 4 * 3,
	} {
		r, counts := newReplica(t), map[string]int{}
		for range 100 * outcomes {
			r.do("SADD s a b c d")
			counts[r.do(command)]++
		}
		for _, n := range counts {
			if len(counts) != outcomes || n < 55 || n > 145 { // 4.5 standard deviations
				t.Fatalf("%s: %v", command, counts)
			}
		}
	}
}

func TestWait(t *testing.T) {
	for command, want := range map[string]string{
		"BLPOP a b 0":             "list [a b] 0s",
		"BRPOP a 0.00001":         "list [a] 1ms",
		"BRPOP a 1e15":            fmt.Sprint("list [a] ", 100*365*24*time.Hour),
		"BLMOVE a b LEFT LEFT 2":  "list [a] 2s",
		"BLMPOP 0.25 2 a b RIGHT": "list [a b] 250ms",
		"BZMPOP 1 1 a MIN":        "zset [a] 1s",
	} {
		args := split(command)
		w, problem := redis.Lookup(args).Wait(args)
		if got := fmt.Sprintf("%v %s %v%s", w.Type, w.Keys, w.Timeout, problem); got != want {
			t.Errorf("%s: %s, want %s", command, got, want)
		}
	}
}
