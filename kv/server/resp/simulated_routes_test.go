package resp_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// A readRoute is one way in which a read command reaches a store.
type readRoute struct {
	name string
	run  func(args ...string) reply.Value
}

// readRoutes returns all routes. Those through the log come last, because they advance the stores' clocks.
func readRoutes(t *testing.T, c *simtest.Cluster) (routes []readRoute) {
	for _, address := range slices.Concat(c.Addresses(), c.ReplicaAddresses()) {
		routes = append(routes, readRoute{"at " + address, dialSimulatedConn(t, c, address).Do})
	}
	conn := dialSimulatedConn(t, c, c.Addresses()[0])
	inScript := func(command, before string) func(...string) reply.Value {
		return func(args ...string) reply.Value {
			return conn.Do(append([]string{command, before + " return redis.pcall(unpack(ARGV))", "0"}, args...)...)
		}
	}
	inTransaction := func(other ...string) func(...string) reply.Value {
		return func(args ...string) reply.Value {
			conn.Do("MULTI")
			conn.Do(args...)
			conn.Do(other...)
			result := conn.Do("EXEC")
			if result.IsError() {
				return result
			}
			return result.Items[0]
		}
	}
	behind := func(other ...string) func(...string) reply.Value {
		return func(args ...string) reply.Value {
			conn.SendRaw(servertest.Encode(other...) + servertest.Encode(args...))
			conn.Receive()
			return conn.Receive()
		}
	}
	return append(routes,
		readRoute{"in a pipeline of reads", behind("GET", "other")},
		readRoute{"in a transaction of reads", inTransaction("GET", "other")},
		readRoute{"in a read-only script", inScript("EVAL_RO", "")},
		readRoute{"behind a write", behind("INCR", "other")},
		readRoute{"in a script that writes", inScript("EVAL", "redis.call('INCR', 'other')")},
		readRoute{"in a transaction that writes", inTransaction("INCR", "other")},
	)
}

// drawReads returns calls of every read command whose reply is not random.
func drawReads(g *draw.Generator) [][]string {
	reads := [][]string{strings.Fields("xpending jobs workers IDLE 30000 - + 1"), strings.Fields("xinfo consumers jobs workers")}
	for _, command := range redis.Table() {
		if command.Flags&redis.ReadOnly == 0 || strings.Contains(command.Name, "rand") {
			continue
		}
		args := g.Command(draw.Row{Name: command.Name, Group: command.Group, Usage: command.Usage}).Args
		if i := slices.IndexFunc(args, func(arg string) bool { return strings.EqualFold(arg, "block") }); i >= 0 {
			args = slices.Delete(args, i, min(i+2, len(args)))
		}
		reads = append(reads, args)
	}
	return reads
}

// timeUnits has the commands that report durations.
var timeUnits = map[string]time.Duration{
	"object": time.Second,
	"ttl":    time.Second, "httl": time.Second,
	"pttl": time.Millisecond, "hpttl": time.Millisecond, "xpending": time.Millisecond, "xinfo": time.Millisecond,
}

// repliesAgree compares two replies, whose integers may differ by the tolerance. Scripts change the kinds of nulls and the texts
// of errors.
func repliesAgree(a, b reply.Value, tolerance float64) bool {
	switch {
	case a.Null || a.IsError():
		return a.Null == b.Null && a.IsError() == b.IsError()
	case a.Kind == ':' && b.Kind == ':':
		x, _ := strconv.ParseFloat(string(a.Text), 64)
		y, _ := strconv.ParseFloat(string(b.Text), 64)
		return max(x-y, y-x) <= tolerance
	}
	itemsAgree := slices.EqualFunc(a.Items, b.Items, func(a, b reply.Value) bool { return repliesAgree(a, b, tolerance) })
	return !b.Null && a.Kind == b.Kind && string(a.Text) == string(b.Text) && itemsAgree
}

// The reads follow a minute without writes, first while no key has a TTL and then while some have.
func TestSimulatedReadsAgreeOnAllRoutes(t *testing.T) {
	inCalmClusters(t, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(3 * time.Second)
		conn := dialSimulatedConn(t, c, c.Addresses()[0])
		for _, command := range []string{"XGROUP CREATE jobs workers 0 MKSTREAM", "XADD jobs 1-1 a b", "XREADGROUP GROUP workers w STREAMS jobs >"} {
			conn.DoInline(command)
		}
		g := draw.New(rand.New(rand.NewPCG(1, 1)))
		g.Size, g.Groups = 8, append(g.Groups, "stream", "hyperloglog", "geo")
		for _, withTTLs := range []bool{false, true} {
			for _, group := range slices.Repeat(g.Groups, 2*draw.KeysPerGroup) {
				for _, fill := range g.Fill(group) {
					if withTTLs || fill.Row != "expire" {
						conn.Do(fill.Args...)
					}
				}
			}
			time.Sleep(time.Minute)
			compareRoutes(t, readRoutes(t, c), drawReads(g))
		}
	})
}

func compareRoutes(t *testing.T, routes []readRoute, reads [][]string) {
	first, readAt := make([]reply.Value, len(reads)), make([]time.Time, len(reads))
	for i, args := range reads {
		readAt[i] = time.Now()
		first[i] = routes[0].run(args...)
	}
	for _, route := range routes[1:] {
		for i, args := range reads {
			got, tolerance := route.run(args...), 0.0
			if unit := timeUnits[strings.ToLower(args[0])]; unit > 0 {
				tolerance = float64(time.Since(readAt[i])/unit + 1)
			}
			if !repliesAgree(first[i], got, tolerance) {
				t.Errorf("%q returns %v %s, but %v %s", args, respValueOf(first[i]), routes[0].name, respValueOf(got), route.name)
			}
		}
	}
}
