package resp_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// otherProperties lists, for each property, the commands in which it deliberately differs from Redis 8.8.
var otherProperties = map[string]string{
	// These describe how a node really treats the command. Most are as in Redis 7.
	"denyoom":   "hexpire hexpireat hpexpire hpexpireat psubscribe ssubscribe subscribe",
	"noscript":  "blmove blpop brpop brpoplpush bzpopmax bzpopmin pfselftest waitaof",
	"blocking":  "wait waitaof",
	"@blocking": "wait waitaof",
	"loading":   "publish replconf spublish",
	"no_multi": `client|caching client|reply client|tracking monitor replconf
		psubscribe punsubscribe ssubscribe subscribe sunsubscribe unsubscribe`,
	// The flags of a key are those of the command without options, and counting changes no HyperLogLog.
	"key flags": "bitfield delex set pfcount pfdebug",
	// Every node answers for the whole cluster.
	"request_policy:all_shards": "dbsize keys",
	"request_policy:special":    "scan",
	"response_policy:agg_sum":   "dbsize",
	"response_policy:special":   "scan",
}

func TestDifferentialCommand(t *testing.T) {
	program := cmp.Or(os.Getenv("UNDERSTUDY_TEST_REDIS8"), "redis-server")
	if _, version := servertest.RedisVersion(t, program); version != 8.8 {
		t.Skipf("needs Redis 8.8 as redis-server or in UNDERSTUDY_TEST_REDIS8, and found %.1f", version)
	}
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{Program: program})
	ours, redis := dialEndpoint(t, startNode(t, 1)), dialEndpoint(t, address)
	compared := 0
	for _, name := range ours.do("COMMAND", "LIST").items {
		got, want := commandProperties(ours, name.text), commandProperties(redis, name.text)
		if want == nil {
			continue
		}
		compared++
		for property, commands := range otherProperties {
			if !slices.Contains(strings.Fields(commands), name.text) {
				continue
			}
			if got[property] == want[property] {
				t.Errorf("%s of %s no longer differs", property, name.text)
			}
			delete(got, property)
			delete(want, property)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s has\n%v\nand in Redis\n%v", name.text, got, want)
		}
	}
	if compared < 300 {
		t.Errorf("only %d commands were compared", compared)
	}
}

// commandProperties returns all that COMMAND INFO reports, apart from notes and subcommands. It is nil for an unknown command.
func commandProperties(e *endpoint, name string) map[string]string {
	info := e.do("COMMAND", "INFO", name).items[0].items
	if info == nil {
		return nil
	}
	properties := map[string]string{"arity": info[1].text, "keys": fmt.Sprint(info[3:6])}
	for _, word := range slices.Concat(info[2].items, info[6].items, info[7].items) {
		properties[word.text] = "yes"
	}
	for _, spec := range info[8].items {
		fields := spec.fields()
		properties["key flags"] += fields["flags"].String()
		properties["key search"] += fmt.Sprint(fields["begin_search"], fields["find_keys"])
	}
	return properties
}
