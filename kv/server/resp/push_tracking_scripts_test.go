package resp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// invalidationsOf sends commands, separated by "|", and then a PING. It returns the keys that are invalidated before
// the reply to that PING. A star stands for all keys.
func invalidationsOf(t *testing.T, e *servertest.Conn, commands string) string {
	t.Helper()
	e.SendRaw(strings.ReplaceAll(commands+"|PING done|", "|", "\r\n"))
	var keys []string
	for {
		v := e.Receive()
		switch {
		case v.IsError():
			t.Fatalf("%s: %s", commands, v.Text)
		case string(v.Text) == "done":
			slices.Sort(keys)
			return strings.Join(keys, " ")
		case v.Kind == '>' && v.Items[1].Null:
			keys = append(keys, "*")
		case v.Kind == '>':
			for _, key := range v.Items[1].Items {
				keys = append(keys, string(key.Text))
			}
		}
	}
}

// The expectations follow Redis 7.2 and later. The keys a and b lie in two partitions.
func TestScriptsTrackTheKeysThatTheyRead(t *testing.T) {
	const (
		readsArgs = `"for _, key in ipairs(ARGV) do redis.call('exists', key) end"`
		readsKey  = `"return redis.call('get', KEYS[1])"`
	)
	tests := []struct{ mode, commands, atOnce, afterWrites string }{
		{"", "EVAL " + readsKey + " 1 a", "", "a"},
		{"", "EVAL_RO " + readsKey + " 2 a c", "", "a"},
		{"", "EVAL " + readsArgs + " 0 b", "", "b"},
		{"", "EVAL " + readsArgs + " 1 c a b", "", "a b"},
		{"", "EVAL_RO " + readsArgs + " 0 a b", "", "a b"},
		{"", "SET c 1|EVAL " + readsKey + " 1 a|SET c 2|EVAL " + readsKey + " 1 b", "", "a b"},
		{"", "MULTI|GET c|EVAL " + readsArgs + " 0 a|EXEC", "", "a c"},
		{"", "MULTI|EVAL " + readsArgs + " 0 a|PING|EXEC", "", "a"},
		{"", "MULTI|EVAL " + readsArgs + " 0 a|DISCARD", "", ""},
		{"", `EVAL "redis.call('set', KEYS[1], 1)" 1 a`, "", ""},
		{"", `EVAL "redis.call('get', KEYS[1]) redis.call('set', KEYS[1], 1)" 1 a`, "a", ""},
		{"", `EVAL "redis.pcall('hlen', 'a')" 0`, "", "a"},
		{"", fmt.Sprintf(`EVAL "for i = 0, %d do redis.call('get', '{a}' .. i) end" 1 a`, store.MaxScanKeys), "*", ""},
		{"OPTIN", "EVAL " + readsKey + " 1 a|CLIENT CACHING YES|EVAL " + readsKey + " 1 b|EVAL " + readsKey + " 1 c", "", "b"},
		{"OPTIN", "CLIENT CACHING YES|MULTI|EVAL " + readsKey + " 1 a|EVAL " + readsKey + " 1 b|EXEC", "", "a b"},
		{"OPTOUT", "CLIENT CACHING NO|EVAL " + readsKey + " 1 a|EVAL " + readsKey + " 1 b", "", "b"},
		{"BCAST PREFIX c", "EVAL " + readsKey + " 1 a", "", "c"},
	}
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		writer := dialSimulatedConn(t, c, c.Addresses()[0])
		defer writer.Close()
		for i, test := range tests {
			cache := dialSimulatedConn(t, c, []string{c.Addresses()[1], c.ReplicaAddresses()[2]}[i%2])
			atOnce := invalidationsOf(t, cache, "HELLO 3|CLIENT TRACKING ON "+test.mode+"|"+test.commands)
			time.Sleep(100 * time.Millisecond)
			atOnce += invalidationsOf(t, cache, "PING")
			invalidationsOf(t, writer, "MSET a 1 b 1 c 1")
			if afterWrites := invalidationsOf(t, cache, "PING"); atOnce != test.atOnce || afterWrites != test.afterWrites {
				t.Errorf("%s %s: invalidated %q at once and %q after the writes, want %q and %q",
					test.mode, test.commands, atOnce, afterWrites, test.atOnce, test.afterWrites)
			}
			cache.Close()
		}
	})
}

// redis-py caches XREAD with or without BLOCK.
func TestBlockingReadsAreInvalidated(t *testing.T) {
	c := servertest.Dial(t, startNode(t, 1))
	invalidationsOf(t, c, "HELLO 3|XADD s 1 f v|CLIENT TRACKING ON")
	if first := c.Do("XREAD", "BLOCK", "0", "STREAMS", "s", "0"); first.Kind == '>' {
		t.Fatal("the invalidation has overtaken the reply")
	}
	if got := invalidationsOf(t, c, "XADD s 2 f v"); got != "s" {
		t.Errorf("the invalidated keys are %q", got)
	}
}
