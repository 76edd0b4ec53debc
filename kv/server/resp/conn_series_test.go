package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

// Commands that share a request or a direct read must get the same replies, and be counted, as if they came one by one.
func TestCombinedCommandsAreAnsweredOneByOne(t *testing.T) {
	t.Parallel()
	commands := strings.Split("GET a|MGET a b|GETRANGE a x 1|GET|LLEN a|SET a 1|SET a 2 NX|SET b 3 EX 100|SET b 4 PX 9223372036854775807|"+
		"SET c 5 XX|SET a 6 GET|SET a 7|SET a 8 BOGUS|SET a|SET a 9|SET d 10|"+
		"INCR d|DEL l|RPUSH l x y|INCR l|SETNX d 1|APPEND d 0|LPUSH l z|HSET d f v|DEL l|GET a|GET b|EXISTS c d", "|")
	address := startLocal(t, 1, 1).StandaloneAddrs()[0]
	single, piped := dialEndpoint(t, address), dialEndpoint(t, address)
	single.expect("SELECT 1", "OK")
	piped.expect("SELECT 2", "OK")
	for range 2 {
		var pipeline string
		for _, command := range commands {
			pipeline += servertest.Encode(strings.Fields(command)...)
		}
		piped.SendRaw(pipeline)
		for _, command := range commands {
			if got, want := piped.next().String(), single.do(strings.Fields(command)...).String(); got != want {
				t.Errorf("%s: got %s, want %s", command, got, want)
			}
		}
	}
	single.expect("INFO commandstats", "cmdstat_set:calls=40,")
	single.expect("INFO commandstats", "cmdstat_incr:calls=8,")
	single.expect("INFO errorstats", "errorstat_WRONGTYPE:count=10")
}

// Redis accepts most of these commands, so the differential tests cannot send them.
func TestCommandDoesNotFailItsNeighbors(t *testing.T) {
	t.Parallel()
	const memoryLimit = 1 << 20
	longKey := strings.Repeat("k", store.MaxKeyBytes+1)
	rows := []struct {
		command []string
		want    string
	}{
		{[]string{"SETRANGE", "s", "0", ""}, `:"0"`},
		{[]string{"SET", longKey, "v"}, "exceeds the limit"},
		{[]string{"RPUSH", longKey, "v"}, "exceeds the limit"},
		{[]string{"GET", longKey}, "exceeds the limit"},
		{[]string{"PUBLISH", longKey, "v"}, "ERR"},
		{[]string{"SETRANGE", "s", "536870912", "v"}, "ERR"},
		{[]string{"SETRANGE", "s", "2000000", "v"}, "OOM"},
		{[]string{"SET", "s", strings.Repeat("v", memoryLimit-90)}, "OOM"},
		{[]string{"MSET", "s", strings.Repeat("v", memoryLimit-150), "{s}2", "v"}, "OOM"},
		{[]string{"EVAL", "redis.call('set', 'x', 1) return string.rep('v', 1e9)", "1", "s"}, "ERR"},
	}
	for _, partitions := range []int{1, 16} {
		config := server.LocalConfig{Nodes: 1, Partitions: partitions, MaxMemory: memoryLimit, Tuning: server.Tuning{RedisTimeout: patience}}
		cluster := must(server.StartLocal(t.Context(), config))(t)
		t.Cleanup(func() { must(0, cluster.Shutdown(t.Context()))(t) })
		e := dialEndpoint(t, cluster.StandaloneAddrs()[0])
		for _, row := range rows {
			for position := range 4 {
				for i := range 4 {
					e.send(plainStep(0, "SET", fmt.Sprint(i), "v"))
				}
				e.unsent[position].args = row.command
				for i, o := range e.drain() {
					want := "OK"
					if i == position {
						want = row.want
					}
					if !strings.Contains(o.reply.String(), want) {
						t.Errorf("%d partitions, %.20q at %d: %v got %.200v, want %s", partitions, row.command, position, o.step, o.reply, want)
					}
				}
			}
		}
	}
}
